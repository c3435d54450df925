#!/usr/bin/env python3
"""Switches off each guard of mutations.txt, one at a time, and checks that the listed test notices."""

import argparse
import os
import re
import resource
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LIST = "cluster-tests/sim/mutations.txt"
FIRST_NAMED = 2000  # guards from this number on must have a name
ROW = re.compile(r" +(?P<program>[\w-]+)(?: (?P<test>[a-z]\w+))??(?: (?P<seeds>\d+))?(?P<long> long)?")

# The kinds of runs of the cluster simulator, and their options.
CLUSTER_RUNS = {
    "stele-sim": [],
    "strict_sim": ["--strict"],
    "group_sim": ["--config", "cluster-tests/sim/groups.conf"],
    "migration_sim": ["--config", "cluster-tests/sim/migration.conf"],
    "share_sim": ["--config", "cluster-tests/sim/shares.conf"],
    "steady_share_sim": ["--config", "cluster-tests/sim/shares-steady.conf"],
    "power_sim": ["--script", "cluster-tests/sim/scenarios/s65-commits-without-power.script"],
    "stall_sim": ["--script", "cluster-tests/sim/scenarios/s70-stalls.script"],
    "gray_sim": ["--gray"],
    "flap_sim": ["--script", "cluster-tests/sim/scenarios/s71-flapping.script"],
    "handover_sim": ["--script", "cluster-tests/sim/scenarios/s72-cut-off-leader.script"],
    "txn_stall_sim": ["--script", "cluster-tests/sim/scenarios/s74-stalled-transactions.script"],
    "mirror_sim": ["--mirror", "deposed"],
    "stale_source_sim": ["--mirror", "stale"],
    "failback_sim": ["--mirror", "cleaned"],
    "recopy_sim": ["--mirror", "recopied"],
    "promotion_sim": ["--mirror", "collision"],
    "tier_sim": ["--tier", "faults"],
    "unclean_tier_sim": ["--tier", "unclean"],
}
SIMULATORS = {*CLUSTER_RUNS, "partition_sim", "quorum_world"}

# A program, its test (empty for a simulator), and the simulator's seed (0 for a test).
Case = tuple[str, str, int]


@dataclass(frozen=True)
class Row:
    guard: int
    program: str
    test: str  # empty for a simulator
    seeds: int  # 0 for a test that has no seeds
    is_long: bool

    def __str__(self) -> str:
        return f"M{self.guard}: {self.program} {self.test}".rstrip()


def read_list() -> tuple[set[int], list[Row]]:
    """Returns the guards and the rows."""
    listed: set[int] = set()
    rows = []
    guard = 0
    for number, line in enumerate((ROOT / LIST).read_text(encoding="utf-8").splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        if (heading := re.fullmatch(r"M(\d+) .+", line)) and int(heading[1]) not in listed:
            guard = int(heading[1])
            listed.add(guard)
            continue
        row = ROW.fullmatch(line)
        if not guard or not row or not row["seeds" if row["program"] in SIMULATORS else "test"]:
            sys.exit(f"{LIST}:{number}: expected a new guard, a program and its test, or a simulator and its seeds")
        rows.append(Row(guard, row["program"], row["test"] or "", int(row["seeds"] or 0), bool(row["long"])))
    return listed, rows


def search_sources(pattern: str) -> set[str]:
    command = ["git", "grep", "--untracked", "-hoP", pattern, "--", "*.c", "*.h", ":!base/guard.h"]
    result = subprocess.run(command, cwd=ROOT, text=True, stdout=subprocess.PIPE, check=False)
    if result.returncode != 1:  # 1 means that nothing matched
        result.check_returncode()
    return set(result.stdout.splitlines())


def guard_names() -> list[tuple[str, int]]:
    """Returns the name and the number of each constant `GUARD_NAME = NUMBER` in the sources."""
    definitions = (text.split(" = ") for text in search_sources(r"\bGUARD_\w+ = \d+"))
    return sorted((name, int(number)) for name, number in definitions)


def guard_number(text: str) -> int:
    """Converts a guard's name or number. Raises ValueError for an unknown name."""
    return dict(guard_names()).get(text) or int(text)


def list_errors(listed: set[int], rows: list[Row]) -> Iterator[str]:
    used = search_sources(r"STELE_GUARD\(\K\w+")
    guards = {int(guard) for guard in used if guard.isdigit()}
    for guard in sorted(guards):
        if guard >= FIRST_NAMED:
            yield f"M{guard} needs a name: define `enum {{ GUARD_NAME = {guard} }};` and write STELE_GUARD(GUARD_NAME)"
    named = set()
    for name, guard in guard_names():
        if name not in used:
            yield f"{name} is defined, but no STELE_GUARD uses it"
        if name in named or guard in guards:
            yield f"{name} = {guard}: another guard has this name or this number"
        named.add(name)
        guards.add(guard)
    for name in sorted(used - named):
        if not name.isdigit():
            yield f"STELE_GUARD({name}) needs a constant of the form `GUARD_NAME = NUMBER`"
    for guard in sorted(guards - {row.guard for row in rows}):
        yield f"M{guard} has no row in {LIST}"
    for guard in sorted(listed - guards):
        yield f"M{guard} is in {LIST}, but no source has that guard"


def run(
    programs: Path, program: str, *arguments: object, test: str = "", guard: int = 0, aborts: bool = True
) -> tuple[int, str]:
    """Returns the exit status and the output. `guard` is off. With `aborts`, cmocka aborts at the first failure."""
    command = [str(programs / ("stele-sim" if program in CLUSTER_RUNS else program)), *map(str, arguments)]
    environment = {**os.environ, "STELE_TEST": test, "STELE_MUTATION": str(guard), "CMOCKA_TEST_ABORT": str(int(aborts))}
    result = subprocess.run(
        command,
        cwd=ROOT,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        check=False,
    )
    return result.returncode, result.stdout.decode(errors="replace")


def tests_marked(mark: str, output: str) -> list[str]:
    return re.findall(rf"\[ +{mark} +\] (\w+)$", output, re.MULTILINE)


def failing_seed(programs: Path, row: Row) -> int | None:
    """Runs a row with its guard off. Returns the first seed that fails, 0 for a test without seeds, or None."""
    if row.test:
        # The coordinator's model prints its seed after the test has returned.
        aborts = row.program != "coordinator_model"
        status, output = run(programs, row.program, test=row.test, guard=row.guard, aborts=aborts)
        has_failed = status == -signal.SIGABRT if aborts else status != 0
        if not has_failed or tests_marked("RUN", output) != [row.test] or tests_marked("OK", output):
            return None
        if not row.seeds:
            return 0
        seeds = re.findall(r"^seed (\d+)(?: failed)?$", output, re.MULTILINE)[-1:]
    elif row.program == "quorum_world":
        _, output = run(programs, row.program, "--mutation", row.guard, "--seeds", row.seeds, "--quick")
        seeds = re.findall(rf"^M{row.guard}: seed (\d+),", output, re.MULTILINE)
    else:
        options = ["--seeds", 1, row.seeds]
        if row.program in CLUSTER_RUNS:
            options = [*CLUSTER_RUNS[row.program], "--seed", 1, "--seeds", row.seeds, "--jobs", 1, "--failures", 1]
        _, output = run(programs, row.program, "--mutation", row.guard, *options)
        # A script also prints a line for each seed that passes.
        failure = r"^FAILED at .*?, seed (\d+)," if "--script" in options else r"^seed (\d+)(?::| failed)"
        seeds = re.findall(failure, output, re.MULTILINE)
    return int(seeds[0]) if seeds and int(seeds[0]) <= row.seeds else None


def error_with_guards(programs: Path, case: Case) -> str | None:
    """Runs a case with every guard on. Returns the end of its output unless it passes."""
    program, test, seed = case
    options = [] if test else ["--first", seed, "--seeds", 1] if program == "quorum_world" else ["--seed", seed]
    if "--script" in CLUSTER_RUNS.get(program, []):
        options = ["--seeds", seed]  # a script names its first seed
    status, output = run(programs, program, *CLUSTER_RUNS.get(program, []), *options, test=test, aborts=False)
    if status == 0 and (not test or tests_marked("OK", output) == [test]):
        return None
    return "\n".join(output.splitlines()[-5:])


def run_rows(programs: Path, rows: list[Row]) -> int:
    """Returns the number of rows that failed."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    rows = sorted(rows, key=lambda row: row.program not in CLUSTER_RUNS)  # the slowest first
    noticed: dict[Case, list[Row]] = {}
    failed = 0
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for row, seed in zip(rows, pool.map(lambda row: failing_seed(programs, row), rows)):
            if seed is None:
                print(f"{row} FAILED to notice it" + (f" in {row.seeds} seeds" if row.seeds else ""), flush=True)
                failed += 1
            else:
                print(f"{row}, seed {seed} of {row.seeds}" if row.seeds else row, flush=True)
                noticed.setdefault((row.program, row.test, 0 if row.test else seed), []).append(row)
        for case, error in zip(noticed, pool.map(lambda case: error_with_guards(programs, case), noticed)):
            if error is not None:
                for row in noticed[case]:
                    print(f"{row} FAILED with the guard on as well:\n{error}", flush=True)
                    failed += 1
    print(f"{len(rows)} rows, {failed} failed")
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="?", default="build/dev/bin", help="the directory of the programs")
    parser.add_argument("--quick", action="store_true", help="leave out the long rows")
    parser.add_argument("--only", type=guard_number, metavar="GUARD", help="run one guard, by its name or number")
    parser.add_argument("--check-list", action="store_true", help="run nothing; compare the list with the sources")
    options = parser.parse_args()

    listed, rows = read_list()
    errors = list(list_errors(listed, rows))
    if not options.check_list:
        rows = [row for row in rows if options.only in (None, row.guard) and not (options.quick and row.is_long)]
        if not rows:
            errors.append("no row is selected")
        elif run_rows(ROOT / options.programs, rows) > 0:
            errors.append("some rows have failed")
    for error in errors:
        print(error)
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
