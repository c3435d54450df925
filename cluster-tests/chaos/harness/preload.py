"""Controls the clock and disk faults that preload.c injects into one node. They need no privilege."""

import ctypes
import errno
import mmap
import os
from pathlib import Path

from .common import require_programs, run

OPERATIONS = {"read": 1, "write": 2, "sync": 4}


class Control(ctypes.Structure):
    _fields_ = [
        (name, ctypes.c_int64)
        for name in ("clock_offset_s", "delay_us", "is_hung", "failing", "error", "affected_calls")
        + ("bad_device", "bad_inode", "bad_pos", "sync_delay_us")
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
        self._spoiled: int | None = None
        control_file.write_bytes(bytes(ctypes.sizeof(Control)))
        with control_file.open("r+b") as file:
            self._control = Control.from_buffer(mmap.mmap(file.fileno(), 0))

    def shift_clock(self, seconds: int) -> None:
        """Sets the error of the node's wall clock. The monotonic clock stays right."""
        self._control.clock_offset_s = seconds

    def slow_disk(self, seconds: float) -> None:
        """Delays every read, write and sync."""
        self._control.delay_us = round(seconds * 1e6)

    def slow_syncs(self, seconds: float) -> None:
        """Delays every sync."""
        self._control.sync_delay_us = round(seconds * 1e6)

    def hang_disk(self) -> None:
        """Blocks every read, write and sync until `heal_disk`."""
        self._control.is_hung = 1

    def fail_disk(self, *operations: str, error: int = errno.EIO) -> None:
        """Fails the operations "read", "write" and "sync", or only those that are named."""
        self._control.error = error
        self._control.failing = sum(OPERATIONS[name] for name in set(operations or OPERATIONS))

    def spoil_sector(self, path: Path, pos: int) -> None:
        """Fails reads of the 4 KiB around `pos` of this file, under any name, in place of an earlier such sector."""
        # An open file keeps its inode number from passing to a new one.
        previous, self._spoiled = self._spoiled, os.open(path, os.O_RDONLY)
        file = os.fstat(self._spoiled)
        self._control.bad_inode = 0
        self._control.bad_device, self._control.bad_pos = file.st_dev, pos - pos % 4096
        self._control.bad_inode = file.st_ino
        if previous is not None:
            os.close(previous)

    def heal_disk(self) -> None:
        self._control.delay_us = self._control.sync_delay_us = self._control.failing = self._control.is_hung = 0

    def affected_calls(self) -> int:
        """The calls delayed, blocked or failed so far. It shows that a fault had an effect."""
        return int(self._control.affected_calls)
