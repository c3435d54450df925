"""Paths, commands, progress messages and number formats of the benchmark scripts."""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BIN = Path(os.environ.get("STELE_BIN", ROOT / "build/release/bin"))
STARTED = time.monotonic()
TIMEOUT_S = 90
PAUSE_S, PAUSED_TRIES = 0.08, 4

Result = dict[str, float]


class BenchError(Exception):
    pass


def log(message: str) -> None:
    print(f"[{time.monotonic() - STARTED:4.0f} s] {message}", file=sys.stderr, flush=True)


def run(*command: str | Path, env: dict[str, str] | None = None, timeout: float | None = TIMEOUT_S) -> str:
    done = subprocess.run(command, env=env, timeout=timeout, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise BenchError(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def wait_for(what: str, condition: Callable[[], object]) -> None:
    """Repeats the condition until it is true. A BenchError counts as false."""
    deadline = time.monotonic() + TIMEOUT_S
    reason = ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except BenchError as error:
            reason = f": {error}"
        time.sleep(0.1)
    raise BenchError(f"timed out waiting for {what}{reason}")


def without_pause(measure: Callable[[], Result]) -> Result:
    """Repeats a round in which the whole machine stood still, as virtual machines do, since its p99 is that pause."""
    with ThreadPoolExecutor(1) as thread:
        for _ in range(PAUSED_TRIES):
            running, longest_s = thread.submit(measure), 0.0
            while not running.done():
                began = time.monotonic()
                wait([running], timeout=0.02)
                longest_s = max(longest_s, time.monotonic() - began)
            result = running.result()
            if longest_s < PAUSE_S:
                break
            log(f"the machine paused for {longest_s * 1000:.0f} ms in that round")
    return result


def number(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def cell(values: list[float]) -> str:
    if len(values) < 2:
        return number(values[0]) if values else "not measured"
    return f"{number(statistics.median(values))} ({number(min(values))}–{number(max(values))})"
