"""The hunt's report: failures per seeds for each commit and mode, and the groups of failures."""
import shlex
from collections import Counter

from hunt_failures import MODES, seed_options
from hunt_shrink import shrunk_command
from hunt_state import Kept, State

VERSIONS_SHOWN = 5  # with a row for each mode; earlier commits get one line


def replay_command(state: State, binary: str, mode: str, seed: int) -> str:
    return shlex.join([*state.simulator(binary), *seed_options(mode, seed)])


def totals(state: State, title: str, version: str | None, *, by_mode: bool = True) -> list[str]:
    rows = {row[0]: row[1:] for row in state.db.execute(
        "SELECT mode, sum(failed), sum(seeds), sum(seeds * asan), sum(cpu) FROM totals "
        "WHERE ? IN (version, '') GROUP BY mode", (version or "",))}
    if not rows:
        return [f"{title}: no seed has finished"]

    def describe(failed: int, seeds: int, asan: int, cpu: float) -> str:
        return f"{failed} failed of {seeds} seeds, {asan or 'none'} under ASan, {cpu / 60:.1f} CPU minutes"

    return [f"{title}: {describe(*map(sum, zip(*rows.values())))}",
            *(f"  {mode:<15}{describe(*rows[mode])}" for mode in MODES if by_mode and mode in rows)]


def example(state: State, failure: Kept) -> list[str]:
    lines = [f"  {failure.mode} seed {failure.seed} at {failure.version}: {failure.message}",
             f"    log:    {state.file_of(failure.mode, failure.seed, 'log')}",
             f"    replay: {replay_command(state, failure.binary, failure.mode, failure.seed)}"]
    if failure.shrunk is None:
        return [*lines, f"    not shrunk: {failure.note or 'waiting for its turn'}"]
    return [*lines, f"    shrunk: {shlex.join(shrunk_command(state, failure, failure.shrunk))}  # {failure.note}"]


def best(failures: list[Kept]) -> Kept:
    """Of the commit that failed last, the failure with the fewest faults. The note of a shrunk one starts with them."""
    return min((failure for failure in failures if failure.version == failures[-1].version),
               key=lambda failure: int(failure.note.split()[0]) if failure.shrunk and failure.note else float("inf"))


def print_report(state: State, *, shows_all: bool) -> int:
    """Returns the number of groups."""
    with state.db:
        state.db.execute("BEGIN")  # one snapshot, although a hunt may be writing
        versions = [row[0] for row in state.db.execute("SELECT version FROM versions ORDER BY started")]
        lines = [f"Hunt in {state.directory}" + (f", with guard M{state.guard} off" if state.guard else ""), ""]
        for version in versions:
            lines += totals(state, f"Commit {version}", version,
                            by_mode=shows_all or version in versions[-VERSIONS_SHOWN:])
        if len(versions) != 1:
            lines += totals(state, "All commits", None)
        if unfinished := state.db.execute("SELECT mode, seed FROM claims ORDER BY seed").fetchall():
            lines.append("Running or left for the next hunt: " + ", ".join(f"{m} {seed}" for m, seed in unfinished))
        modes: dict[str, Counter[str]] = {}
        commits: dict[str, Counter[str]] = {}
        for key, version, mode, failed in state.db.execute("SELECT * FROM counts ORDER BY rowid"):
            modes.setdefault(key, Counter())[mode] += failed
            commits.setdefault(key, Counter())[version] += failed
        kept = state.kept()
    for number, key in enumerate(modes, 1):
        failures = [failure for failure in kept if failure.key == key]
        lines += ["", f"Group {number}: {key}",
                  (f"  {modes[key].total()} failed; modes: {', '.join(f'{m} {n}' for m, n in modes[key].items())}; "
                   f"commits: {', '.join(f'{c} {n}' for c, n in commits[key].items())}")]
        for failure in failures if shows_all else [best(failures)]:
            lines += example(state, failure)
        if len(failures) > 1 and not shows_all:
            lines.append(f"  --report --all shows {len(failures) - 1} more")
    print(*lines, "", f"Groups of failures: {len(modes)}", sep="\n", flush=True)
    return len(modes)
