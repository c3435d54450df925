"""Controls the clock and disk faults that preload.c injects into one node. They need no privilege."""

import ctypes
import errno
import mmap
from pathlib import Path

from .common import require_programs, run

OPERATIONS = {"read": 1, "write": 2, "sync": 4}


class Control(ctypes.Structure):
    _fields_ = [
        (name, ctypes.c_int64)
        for name in ("clock_offset_s", "delay_us", "is_hung", "failing", "error", "affected_calls")
    ]


def build_library(directory: Path) -> Path:
    require_programs("cc")
    library = directory / "preload.so"
    run("cc", "-O1", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("preload.c"))
    return library


class Preload:
    """A change applies at once, and stays in effect when the node restarts."""

    def __init__(self, library: Path, control_file: Path) -> None:
        self.environment = {"LD_PRELOAD": str(library), "FAULT_CONTROL": str(control_file)}
        control_file.write_bytes(bytes(ctypes.sizeof(Control)))
        with control_file.open("r+b") as file:
            self._control = Control.from_buffer(mmap.mmap(file.fileno(), 0))

    def shift_clock(self, seconds: int) -> None:
        """Sets the error of the node's wall clock. The monotonic clock stays right."""
        self._control.clock_offset_s = seconds

    def slow_disk(self, seconds: float) -> None:
        """Delays every read, write and sync."""
        self._control.delay_us = round(seconds * 1e6)

    def hang_disk(self) -> None:
        """Blocks every read, write and sync until `heal_disk`."""
        self._control.is_hung = 1

    def fail_disk(self, *operations: str, error: int = errno.EIO) -> None:
        """Fails the operations "read", "write" and "sync", or only those that are named."""
        self._control.error = error
        self._control.failing = sum(OPERATIONS[name] for name in set(operations or OPERATIONS))

    def heal_disk(self) -> None:
        self._control.delay_us = self._control.failing = self._control.is_hung = 0

    def affected_calls(self) -> int:
        """The calls delayed, blocked or failed so far. It shows that a fault had an effect."""
        return int(self._control.affected_calls)
