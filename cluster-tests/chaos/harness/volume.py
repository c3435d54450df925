"""A node's own ext4 file system, on a loop device over a sparse file."""

import errno
import fcntl
import os
import struct
from pathlib import Path

from . import sandbox
from .common import Failure, Unavailable, require_programs, run

EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587D, 2


class Volume:
    def __init__(self, path: Path, size_bytes: int) -> None:
        sandbox.require_entered()
        require_programs("mkfs.ext4")
        self.path = path
        self._image = path.with_suffix(".ext4")
        self._ballast = path / "ballast"
        with self._image.open("xb") as image:
            image.truncate(size_bytes)
        run("mkfs.ext4", "-q", "-b", 4096, "-m", 0, "-E", "lazy_itable_init=1,lazy_journal_init=1", self._image)
        path.mkdir()
        try:
            self._mount()
        except Failure as failure:
            raise Unavailable(f"needs loop devices and ext4: {failure}") from None

    def _mount(self) -> None:
        run("mount", "-o", "loop,noinit_itable", self._image, self.path)
        self._device = self.path.stat().st_dev

    def _open(self) -> int:
        """Opens the mount point, and verifies that it still is this volume and not the file system below it."""
        directory = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        if os.fstat(directory).st_dev != self._device or not self.path.is_mount():
            os.close(directory)
            raise Failure(f"{self.path} is not mounted")
        return directory

    def free_bytes(self) -> int:
        usage = os.statvfs(self.path)
        return usage.f_bavail * usage.f_frsize

    def fill(self, leave_bytes: int = 0) -> None:
        """Takes all free space but `leave_bytes`, with a file beside the data directory."""
        directory = self._open()
        ballast = os.open(self._ballast.name, os.O_WRONLY | os.O_CREAT, dir_fd=directory)
        try:
            if (excess := self.free_bytes() - leave_bytes) > 0:
                os.posix_fallocate(ballast, os.fstat(ballast).st_size, excess)
        except OSError as error:
            if error.errno != errno.ENOSPC:  # The node wrote meanwhile. What could be allocated stays.
                raise
        finally:
            os.close(ballast)
            os.close(directory)

    def release(self) -> None:
        """Undoes `fill`."""
        self._ballast.unlink(missing_ok=True)

    def crash(self) -> None:
        """Shuts the file system down: unsynced data is lost, and all I/O fails with EIO until `remount`."""
        directory = self._open()
        try:
            fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(directory)

    def remount(self) -> None:
        """Drops the page cache and replays the journal. The node must not be running."""
        run("umount", self.path)
        self._mount()

    def close(self) -> None:
        run("umount", "--lazy", self.path, check=False)
