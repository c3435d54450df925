"""Moves the clocks of a whole cluster and its commands forward, a day at a time."""

import mmap
import os
import time
from pathlib import Path

from .common import require_programs, run

DAY_S, DAYS_MAX = 86400, 8191  # as in stepped_clock.c
CLOCK_REALTIME_COARSE = 5  # the clock of file times


class SteppedClock:
    """Applies to every process that is started afterwards, but not to this one. Not with Feature.PRELOAD."""

    def __init__(self, directory: Path) -> None:
        require_programs("cc")
        library, steps = directory / "stepped_clock.so", directory / "stepped_clock"
        run("cc", "-O1", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c"))
        steps.write_bytes(bytes(8 * (1 + DAYS_MAX)))
        with steps.open("r+b") as file:
            self._steps = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        os.environ.update(LD_PRELOAD=str(library), STEPPED_CLOCK=str(steps))

    @property
    def day(self) -> int:
        return self._steps[0]

    def now_ms(self) -> int:
        return int(1000 * (time.time() + self.day * DAY_S))

    def step(self) -> None:
        self._steps[1 + self.day] = time.clock_gettime_ns(CLOCK_REALTIME_COARSE)
        self._steps[0] += 1
