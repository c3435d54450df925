"""Runs the hunt's commands side by side at idle priority, each with a limit on its CPU time.

A task is a generator that yields commands and receives their results. Every command has its own process group, so a
signal from the terminal reaches only the hunt.
"""
import contextlib
import ctypes
import os
import selectors
import signal
import subprocess
import time
from collections.abc import Generator
from dataclasses import dataclass
from pathlib import Path

OUTPUT_BYTES_MAX = 1 << 20  # of each stream; the end is kept
POLL_SECONDS = 0.5
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)


class HuntError(Exception):
    """The hunt cannot go on. This says nothing about any seed."""


@dataclass(frozen=True)
class Command:
    argv: list[str]
    cpu_limit: float


@dataclass(frozen=True)
class Result:
    code: int  # negative: the signal that ended it
    stdout: str
    stderr: str
    cpu: float
    hang: str = ""  # why the pool ended it


Task = Generator[Command, Result]


def group_usage(group: int) -> tuple[float, bool]:
    """Returns the CPU seconds of a process group, and whether all of its processes sleep."""
    ticks, sleeps = 0, True
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = path.read_bytes().rpartition(b")")[2].split()
        except OSError:  # the process has ended
            continue
        if len(fields) > 14 and int(fields[2]) == group:
            ticks += sum(int(field) for field in fields[11:15])
            sleeps = sleeps and fields[0] in (b"S", b"Z")
    return ticks / os.sysconf("SC_CLK_TCK"), sleeps


class Process:
    def __init__(self, task: Task, command: Command) -> None:
        parent = os.getpid()

        def prepare() -> None:
            os.setpgid(0, 0)
            LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
            if os.getppid() != parent:
                os._exit(1)

        # Only the printed options determine a run.
        environment = {name: value for name, value in os.environ.items()
                       if name != "STELE_MUTATION" and not name.endswith("SAN_OPTIONS")}
        # Popen waits for the exec, so a change of priority in prepare() would block the hunt on a busy machine.
        argv = ["chrt", "--idle", "0", *command.argv]
        try:
            self.popen = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                          stderr=subprocess.PIPE, env=environment,
                                          preexec_fn=prepare)  # noqa: PLW1509 - the hunt has no threads
        except (OSError, subprocess.SubprocessError) as error:
            raise HuntError(f"cannot run {command.argv[0]} at idle priority: {error}") from error
        assert self.popen.stdout and self.popen.stderr
        self.task, self.command = task, command
        self.pipes = [self.popen.stdout, self.popen.stderr]
        self.outputs = {pipe.fileno(): bytearray() for pipe in self.pipes}
        self.open_pipes = len(self.pipes)
        self.polled = time.monotonic()
        self.cpu = self.asleep = 0.0
        self.hang = ""

    def send_signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.popen.pid, number)

    def check_limit(self) -> None:
        """A process that waits for a core is runnable, so starvation counts towards neither limit."""
        if self.hang or time.monotonic() < self.polled + POLL_SECONDS:
            return
        self.polled = time.monotonic()
        cpu, sleeps = group_usage(self.popen.pid)
        self.asleep = self.asleep + POLL_SECONDS if sleeps and cpu == self.cpu else 0
        self.cpu = cpu
        if cpu > self.command.cpu_limit:
            self.hang = f"still running after {self.command.cpu_limit:g} CPU seconds"
        elif self.asleep > self.command.cpu_limit:
            self.hang = f"blocked for {self.command.cpu_limit:g} seconds without using the CPU"
        if self.hang:
            self.send_signal(signal.SIGKILL)

    def wait(self) -> Result:
        _, status, usage = os.wait4(self.popen.pid, 0)
        self.popen.returncode = os.waitstatus_to_exitcode(status)
        stdout, stderr = (output.decode(errors="replace") for output in self.outputs.values())
        for pipe in self.pipes:
            pipe.close()
        return Result(self.popen.returncode, stdout, stderr, max(self.cpu, usage.ru_utime + usage.ru_stime), self.hang)


class Pool:
    """After a stop signal no task gets another result, so an interrupted run is never judged."""

    def __init__(self) -> None:
        self.selector = selectors.DefaultSelector()
        self.processes: list[Process] = []
        self.is_stopped = False
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup
                signal.signal(number, self.stop)

    def stop(self, *_: object) -> None:
        self.is_stopped = True

    def advance(self, task: Task, result: Result | None = None) -> None:
        """Starts a task, or resumes it with the result of its last command."""
        try:
            command = next(task) if result is None else task.send(result)
        except StopIteration:
            return
        process = Process(task, command)
        self.processes.append(process)
        for pipe in process.pipes:
            self.selector.register(pipe, selectors.EVENT_READ, process)

    def step(self) -> None:
        """Waits for output, for at most POLL_SECONDS."""
        for key, _ in self.selector.select(POLL_SECONDS):
            process: Process = key.data
            data = os.read(key.fd, 1 << 16)
            process.outputs[key.fd] += data
            del process.outputs[key.fd][:-OUTPUT_BYTES_MAX]
            if not data:
                self.selector.unregister(key.fd)
                process.open_pipes -= 1
            if process.open_pipes == 0:
                self.processes.remove(process)
                result = process.wait()
                if not self.is_stopped:
                    self.advance(process.task, result)
        for process in self.processes:
            process.check_limit()

    def run(self, command: Command) -> Result:
        """Runs one command in an empty pool. Raises InterruptedError after a stop signal."""
        results: list[Result] = []

        def task() -> Task:
            results.append((yield command))

        self.advance(task())
        while self.processes and not self.is_stopped:
            self.step()
        if not results:
            raise InterruptedError
        return results[0]

    def close(self) -> None:
        """Ends all commands, and does not wait until they get a core. SIGTERM lets a build end its compilers."""
        for process in self.processes:
            process.send_signal(signal.SIGTERM)
            process.send_signal(signal.SIGCONT)
        self.processes.clear()
        self.selector.close()
