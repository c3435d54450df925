#!/usr/bin/env python3
"""Runs fresh simulator seeds at idle priority, and shrinks and groups the failures (docs/dev/hunt.md).

Stop it at any time, and run it again to continue. The exit code is 0 without failures, 1 if the report has any, and 2
if the hunt itself had an error.
"""
import argparse
import math
import os
import random
import re
import sqlite3
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

sys.dont_write_bytecode = True

from hunt_failures import KILLED, MODES, judge, seed_options
from hunt_process import Command, HuntError, Pool, Task
from hunt_report import print_report, replay_command
from hunt_shrink import Shrinker, obstacle
from hunt_state import Kept, State

ROOT = Path(__file__).resolve().parent.parent
FRESH_SEEDS = range(10**12, 10**13)  # no test uses these
ASAN_SHARE, SHRINK_SHARE = 0.1, 0.25
ASAN_SLOWDOWN = 5  # for the CPU limit of a run
PROGRESS_SECONDS = 60


@dataclass(frozen=True)
class Simulators:
    version: str
    plain: str
    asan: str | None


def say(text: str) -> None:
    print(f"hunt: {text}", file=sys.stderr, flush=True)


# The binaries.

def build(pool: Pool, preset: str) -> Path:
    say(f"building the simulator with the {preset} preset")
    directory = ROOT / "build" / preset
    for argv in (["cmake", "-S", str(ROOT), "--preset", preset],
                 ["cmake", "--build", str(directory), "--target", "sim_cluster"]):
        result = pool.run(Command(argv, math.inf))
        if result.code != 0:
            way_out = "--no-asan or --asan-binary" if preset == "asan" else "--binary"
            raise HuntError(f"the {preset} build failed; fix it, or pass {way_out}\n"
                            f"{(result.stdout + result.stderr)[-3000:]}")
    return directory / "bin" / "stele-sim"


def commit() -> str | None:
    """With a final + if the checkout has changes."""
    argv = ["git", "-C", str(ROOT), "describe", "--always", "--abbrev=8", "--exclude=*", "--dirty=+"]
    try:
        return subprocess.run(argv, capture_output=True, text=True, check=True).stdout.strip()
    except (OSError, subprocess.CalledProcessError):
        return None


def adopt(pool: Pool, state: State, source: Path) -> str:
    """Copies a simulator into the hunt's directory, and checks that the copy starts."""
    name = state.add_binary(source)
    result = pool.run(Command([state.simulator(name)[0], "--help"], 60))
    if "usage: stele-sim" not in result.stderr or "--faults" not in result.stderr:
        raise HuntError(f"{source} is not a current stele-sim, or cannot start: {result.stderr.strip()[:300]}")
    if state.guard and "switches guard N off" not in result.stderr:
        raise HuntError(f"{source} cannot switch guards off; --guard needs a build of the dev or asan preset")
    return name


def prepare(pool: Pool, state: State, options: argparse.Namespace) -> Simulators:
    version = options.commit or (None if options.binary else commit())
    plain = adopt(pool, state, options.binary or build(pool, "dev"))
    asan = None
    if options.asan_binary or not (options.no_asan or options.binary):
        source = options.asan_binary or build(pool, "asan")
        if b"__asan_init" not in source.read_bytes():
            raise HuntError(f"{source} is not built with ASan; use the asan preset, or pass --no-asan")
        asan = adopt(pool, state, source)
    if version is None or version.endswith("+"):
        version = (version or "binary-") + plain.removeprefix("stele-sim-")[:8]
    return Simulators(version, plain, asan)


# The hunt.

class Hunt:
    """Decides what each free job does next. The shares of CPU time apply to one invocation."""

    def __init__(self, pool: Pool, state: State, simulators: Simulators, options: argparse.Namespace) -> None:
        self.pool, self.state, self.simulators, self.options = pool, state, simulators, options
        self.first = random.choice(FRESH_SEEDS) if options.first_seed is None else options.first_seed
        self.started: dict[str, int] = defaultdict(int)
        self.cpu: dict[str, float] = defaultdict(float)
        self.asan_cpu: dict[str, float] = defaultdict(float)
        self.runs_asan = False
        self.finished = self.failed = 0
        self.shrinking: Kept | None = None
        self.shrink_cpu = 0.0
        self.kept = state.kept()

    def run_seed(self, mode: str) -> Task:
        self.started[mode] += 1
        seed = self.state.claim(mode, self.first, resumes=self.options.first_seed is None)
        binary, is_asan = self.simulators.plain, False
        if self.simulators.asan and not self.runs_asan and self.asan_cpu[mode] < ASAN_SHARE * self.cpu[mode]:
            binary, is_asan, self.runs_asan = self.simulators.asan, True, True
        command = Command([*self.state.simulator(binary), *seed_options(mode, seed)], self.run_limit(binary))
        result = yield command
        failure = judge(command.argv, result)
        if failure and failure.group.startswith(KILLED):  # only a repeat shows that the seed is the cause
            say(f"{mode} seed {seed} was {failure.message}; running it again")
            result = yield command
            failure = judge(command.argv, result)
        self.state.count(self.simulators.version, mode, seed, binary, asan=is_asan, cpu=result.cpu, failure=failure,
                         log=result.stdout + result.stderr)
        self.finished += 1
        self.cpu[mode] += result.cpu
        if is_asan:
            self.asan_cpu[mode] += result.cpu
            self.runs_asan = False
        if failure:
            self.failed += 1
            if all((kept.key, kept.version) != (failure.group, self.simulators.version) for kept in self.kept):
                say(f"{mode} seed {seed} failed: {failure.message}\n  {replay_command(self.state, binary, mode, seed)}")
            self.kept = self.state.kept()
            self.state.check_space(self.options.max_mb)

    def run_limit(self, binary: str) -> float:
        """An earlier commit's binary may have ASan too."""
        return float(self.options.run_seconds * (1 if binary == self.simulators.plain else ASAN_SLOWDOWN))

    def shrink(self, failure: Kept, seconds: float) -> Task:
        if reason := obstacle(failure):
            self.state.set_shrunk(failure, None, reason)
        else:
            self.shrinking = failure
            shrinker = Shrinker(self.state, failure, seconds, self.run_limit(failure.binary))
            yield from shrinker.run()
            self.shrink_cpu += shrinker.cpu
            self.shrinking = None
        self.kept = self.state.kept()

    def next_shrink(self, *, has_seeds: bool) -> Task | None:
        """The first failure of each group comes first, and the others get only half of the share."""
        waiting = [failure for failure in self.kept
                   if failure.note is None and failure != self.shrinking and failure.mode in self.options.modes]
        if hopeless := next(filter(obstacle, waiting), None):
            return self.shrink(hopeless, 0)
        whole = SHRINK_SHARE * self.options.minutes * 60 * self.options.jobs
        seconds = min(self.options.shrink_seconds, whole / 2)
        if not waiting or self.shrinking or seconds == 0 or self.shrink_cpu + seconds > whole:
            return None
        done = {failure.key for failure in self.kept if failure.shrunk is not None}
        failure = min(waiting, key=lambda f: (f.key in done, f.version != self.simulators.version))
        share = SHRINK_SHARE / 2 if failure.key in done else SHRINK_SHARE
        if self.shrink_cpu > share * (self.shrink_cpu + sum(self.cpu.values())) and (has_seeds or failure.key in done):
            return None
        return self.shrink(failure, seconds)

    def next_task(self) -> Task | None:
        modes = [mode for mode in self.options.modes if self.started[mode] < (self.options.seeds or math.inf)]
        task = self.next_shrink(has_seeds=bool(modes))
        if task or not modes:
            return task
        return self.run_seed(min(modes, key=lambda mode: (self.cpu[mode] / MODES[mode].weight, self.started[mode])))

    def run(self) -> None:
        say(f"commit {self.simulators.version}, {'with' if self.simulators.asan else 'without'} ASan, "
            f"{self.options.jobs} jobs, at most {self.options.minutes:g} minutes, "
            f"seeds from {self.first} on that this directory has not run")
        shown = time.monotonic()
        deadline = shown + self.options.minutes * 60
        while not self.pool.is_stopped and time.monotonic() < deadline:
            while len(self.pool.processes) < self.options.jobs and (task := self.next_task()):
                self.pool.advance(task)
            if not self.pool.processes:
                return
            self.pool.step()
            if time.monotonic() >= shown + PROGRESS_SECONDS:
                shown = time.monotonic()
                self.state.check_space(self.options.max_mb)
                say(f"{self.failed} failed of {self.finished} seeds in {sum(self.cpu.values()) / 60:.1f} CPU minutes, "
                    f"{self.shrink_cpu / 60:.1f} more for shrinking; {max(0, deadline - shown) / 60:.0f} minutes left")
        if self.finished == 0 and not self.pool.is_stopped:
            raise HuntError("no seed has finished; raise --minutes, or wait until the machine has an idle core")


def hunt(state: State, options: argparse.Namespace) -> None:
    pool = Pool()
    try:
        simulators = prepare(pool, state, options)
        state.begin(simulators.version)
        if options.forget_old:
            state.forget_old()
        state.delete_unused([simulators.plain, simulators.asan or ""])
        state.check_space(options.max_mb)
        Hunt(pool, state, simulators, options).run()
    except InterruptedError:
        say("stopped before the first seed")
    finally:
        pool.close()


# The command line.

def number(kind: type[int | float], least: float) -> Callable[[str], float]:
    def parse(text: str) -> float:
        try:
            if least <= (value := kind(text)) <= 10**18:
                return value
        except ValueError:
            pass
        raise argparse.ArgumentTypeError(f"'{text}' is not {'an integer' if kind is int else 'a number'} "
                                         f"from {least:g} to 10^18")
    return parse


def mode_list(text: str) -> list[str]:
    for name in text.split(","):
        if name not in MODES:
            raise argparse.ArgumentTypeError(f"there is no mode '{name}'; choose from {','.join(MODES)}")
    return text.split(",")


def guard_number(text: str) -> int:
    listing = ROOT / "cluster-tests/sim/mutations.txt"
    if text.removeprefix("M") not in re.findall(r"^M(\d+) ", listing.read_text(), re.MULTILINE):
        raise argparse.ArgumentTypeError(f"{listing} has no guard '{text}'")
    return int(text.removeprefix("M"))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--minutes", type=number(float, 0.001), default=60, metavar="N", help="how long to hunt after the build (60)")
    add("--jobs", type=number(int, 1), default=len(os.sched_getaffinity(0)), metavar="N",
        help="simulators that run side by side (one for each core)")
    add("--dir", type=Path, default=ROOT / "build/hunt", help="the state, which a later hunt continues (build/hunt)")
    add("--report", action="store_true", help="only print the report; works while a hunt runs")
    add("--all", action="store_true", help="report every kept failure, not one for each group")
    add("--modes", type=mode_list, default=list(MODES), metavar="LIST", help=f"some of {', '.join(MODES)} (all)")
    add("--first-seed", type=number(int, 1), metavar="SEED", help="start here, not at a random seed")
    add("--seeds", type=number(int, 1), metavar="N", help="stop after N more seeds of each mode")
    add("--guard", type=guard_number, metavar="N", help="switch this guard off; the state is in DIR/guard-N")
    add("--binary", type=Path, metavar="FILE", help="copy this stele-sim, and build nothing")
    asan = parser.add_mutually_exclusive_group()
    asan.add_argument("--asan-binary", type=Path, metavar="FILE", help="copy this stele-sim for the seeds under ASan")
    asan.add_argument("--no-asan", action="store_true", help="run no seed under ASan")
    add("--commit", metavar="NAME", help="the commit of --binary, for the report (a hash of the file)")
    add("--run-seconds", type=number(float, 0.1), default=180, metavar="N",
        help=f"CPU time after which a run counts as hung (180; {ASAN_SLOWDOWN} times that under ASan)")
    add("--shrink-seconds", type=number(float, 0), default=120, metavar="N",
        help="CPU time for shrinking one failure; 0 leaves that to a later hunt (120)")
    add("--max-mb", type=number(float, 1), default=2000, metavar="N", help="stop if the state grows larger (2000)")
    add("--forget-old", action="store_true", help="first delete other commits' failures and binaries; totals stay")
    options = parser.parse_args()
    if options.report and options.forget_old:
        parser.error("--report changes nothing; pass --forget-old to a hunt")
    if options.commit is not None and not (options.binary and options.commit):
        parser.error("--commit needs a name and --binary")
    for path in (options.binary, options.asan_binary):
        if path and not path.is_file():
            parser.error(f"there is no file {path}; build the target sim_cluster, or let the hunt build it")
    return options


def main() -> int:
    options = parse_options()
    try:
        state = State(options.dir, options.guard, writes=not options.report)
        try:
            if not options.report:
                hunt(state, options)
            return 1 if print_report(state, shows_all=options.all) else 0
        finally:
            state.close()
    except HuntError as error:
        say(str(error))
    except (OSError, sqlite3.Error) as error:
        say(f"cannot go on in {options.dir}: {error}; the seeds that were running are not counted")
    return 2


if __name__ == "__main__":
    sys.exit(main())
