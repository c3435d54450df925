"""Errors, waiting and running commands."""

import shutil
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


class Failure(Exception):
    """A command failed, or something did not happen in time."""


class Unavailable(Exception):
    """This machine lacks a privilege, a program or a kernel feature. Report a skip, never a pass."""


def wait_for[T](what: str, condition: Callable[[], T | None], timeout: float = 60, interval: float = 0.1) -> T:
    """Polls until `condition` returns a true value, and returns that value. A Failure from it counts as false.

    The timeout, in seconds, only bounds a test that has failed. Do not use it to assert speed.
    """
    deadline = time.monotonic() + timeout
    while True:
        cause = ""
        try:
            if result := condition():
                return result
        except Failure as failure:
            cause = f": {failure}"
        if time.monotonic() > deadline:
            raise Failure(f"waited {timeout:g} s for {what}{cause}")
        time.sleep(interval)


def run(*command: object, stdin: str = "", timeout: float = 60, check: bool = True) -> subprocess.CompletedProcess[str]:
    """Runs a command and captures its output. Raises Failure at the timeout and, with `check`, if it fails."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(
            bound_to_parent(words), input=stdin, capture_output=True, errors="replace", timeout=timeout, check=False
        )
    except subprocess.TimeoutExpired:
        raise Failure(f"`{' '.join(words)}` did not finish in {timeout:g} s") from None
    if check and done.returncode != 0:
        raise Failure(
            f"`{' '.join(words)}` exited with {done.returncode}: {(done.stderr or done.stdout)[-2000:].strip()}"
        )
    return done


def is_reset(connection: socket.socket) -> bool:
    """Waits for the end of the connection. False: it is closed in order, or something arrives."""
    try:
        connection.recv(1)
    except ConnectionResetError:
        return True
    return False


def bound_to_parent(command: list[str]) -> list[str]:
    """Wraps a command so that the kernel kills it when the thread that started it ends. The process id is the same."""
    return ["setpriv", "--pdeathsig", "KILL", "--", *command]


def require_programs(*names: str) -> None:
    missing = [name for name in names if shutil.which(name) is None]
    if missing:
        raise Unavailable(f"needs {', '.join(missing)}; run tools/deps.sh chaos")
