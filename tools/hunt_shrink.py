"""Reduces a failed run to the faults that it needs. A result is kept only if it has failed in the same group."""
import re
from collections.abc import Generator

from hunt_failures import HANG, KILLED, MODES, NOT_DETERMINISTIC, judge
from hunt_process import Command, HuntError, Result, Task
from hunt_state import SCRIPT, Kept, State, write_file


def fault_list(numbers: list[int]) -> str:
    """[2, 5, 6, 7] gives "2,5-7"."""
    firsts = [number for number in numbers if number - 1 not in numbers]
    lasts = [number for number in numbers if number + 1 not in numbers]
    return ",".join(str(a) if a == b else f"{a}-{b}" for a, b in zip(firsts, lasts)) or "none"


def shrunk_command(state: State, failure: Kept, shrunk: str) -> list[str]:
    if shrunk == SCRIPT:
        return [*state.simulator(failure.binary), "--script", str(state.file_of(failure.mode, failure.seed, SCRIPT))]
    return [*state.simulator(failure.binary), *MODES[failure.mode].options, "--seed", str(failure.seed),
            "--faults", shrunk]


def obstacle(failure: Kept) -> str | None:
    """Why a failure cannot be shrunk."""
    if failure.key.startswith(HANG):
        return "each try would run until the CPU limit"
    return "it does not repeat exactly" if failure.key.startswith((NOT_DETERMINISTIC, KILLED)) else None


class Shrinker:
    def __init__(self, state: State, failure: Kept, seconds: float, run_limit: float) -> None:
        self.state, self.failure, self.seconds, self.run_limit = state, failure, seconds, run_limit
        self.cpu = 0.0
        self.faults: dict[int, str] = {}  # by number, the lines of the smallest run that has failed

    def run(self) -> Task:
        """Takes `seconds` of CPU time, and the rest of the last try."""
        yield from self.shrink_script() if MODES[self.failure.mode].has_script else self.shrink_list()

    def replay(self, shrunk: str) -> Generator[Command, Result, Result | None]:
        """Returns the result if the run fails in the same group."""
        argv = shrunk_command(self.state, self.failure, shrunk)
        result = yield Command(argv, self.run_limit)
        self.cpu += result.cpu
        failure = judge(argv, result)
        return result if failure and failure.group == self.failure.key else None

    def save_script(self, text: str) -> None:
        write_file(self.state.file_of(self.failure.mode, self.failure.seed, SCRIPT), text.encode())

    def finish(self, shrunk: str, before: int, after: int) -> None:
        limit = ", stopped at the time limit" if self.cpu >= self.seconds else ""
        self.state.set_shrunk(self.failure, shrunk, f"{after} of {before} faults{limit}")

    def give_up(self, reason: str) -> None:
        self.state.set_shrunk(self.failure, None, reason)

    def shrink_script(self) -> Task:
        seconds = max(1, int(self.seconds))
        self.seconds = seconds
        argv = [*self.state.simulator(self.failure.binary), *MODES[self.failure.mode].options,
                "--seed", str(self.failure.seed), "--shrink", "--seconds", str(seconds)]
        result = yield Command(argv, seconds + self.run_limit)
        self.cpu += result.cpu
        counts = re.findall(r"^(\d+) lines fail", result.stderr, re.MULTILINE)
        if result.code != 1 or not counts:
            self.give_up("a try did not end" if result.hang else f"--shrink exited with {result.code}")
            return
        self.save_script(result.stdout)
        try:
            replayed = yield from self.replay(SCRIPT)
        except HuntError as error:
            self.give_up(str(error))
            return
        if replayed:
            self.finish(SCRIPT, int(counts[0]), int(counts[-1]))
        else:
            self.give_up("the shrunk script does not fail in the same way")

    def try_list(self, faults: str) -> Generator[Command, Result, bool]:
        result = yield from self.replay(faults)
        if result:  # a listed fault that came after the failure is not printed, and so is dropped too
            self.faults = {int(match[1]): match[0] for match in re.finditer(r"^fault (\d+) .*", result.stdout, re.MULTILINE)}
        return result is not None

    def leave_out(self, numbers: list[int]) -> Generator[Command, Result, bool]:
        rest = [number for number in self.faults if number not in numbers]
        if len(rest) == len(self.faults) or self.cpu >= self.seconds:
            return False
        return (yield from self.try_list(fault_list(rest)))

    def shrink_list(self) -> Task:
        """Leaves out all faults, then each kind, then ever shorter series, until no single fault can go."""
        if not (yield from self.try_list("1-")):
            self.give_up("the seed does not fail in the same way again")
            return
        before = len(self.faults)
        yield from self.leave_out(list(self.faults))
        kinds = {number: line.split(": ", 1)[1].split()[0] for number, line in self.faults.items()}
        for kind in sorted(set(kinds.values())):
            yield from self.leave_out([number for number in kinds if kinds[number] == kind])
        size = len(self.faults)
        while size > 0:
            size, count, at = (size + 1) // 2, len(self.faults), 0
            while at < len(self.faults):
                if not (yield from self.leave_out(list(self.faults)[at:at + size])):
                    at += size
            if size == 1 and len(self.faults) == count:
                break
        shrunk = fault_list(list(self.faults))
        self.save_script("\n".join([f"# {self.failure.message}", f"# --faults {shrunk}", *self.faults.values(), ""]))
        self.finish(shrunk, before, len(self.faults))
