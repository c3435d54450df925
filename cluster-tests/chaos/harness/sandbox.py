"""Moves the harness into PID, mount and network namespaces of its own.

When the harness ends, even by SIGKILL, the kernel kills every process in the PID namespace. That frees the mounts, loop
devices, interfaces and firewall rules, and the work directory, which is in a private tmpfs.
"""

import ctypes
import os
import select
import signal
import sys
import threading
from pathlib import Path

from .common import Failure, Unavailable, require_programs, run

CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWNET = 0x00020000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
PRIVATE_DIRECTORY = Path("/run")  # `ip netns` keeps its names here too

_entered = False


def is_entered() -> bool:
    return _entered


def require_entered() -> None:
    """Called before every change to networks or mounts, so that none can reach the machine's own."""
    if not _entered:
        raise Unavailable("needs root, to create namespaces")


def exit_on_stop_signals() -> None:
    """Turns SIGINT, SIGTERM and SIGHUP into SystemExit, so that cleanup code runs."""
    for number in STOP_SIGNALS:
        signal.signal(number, lambda received, _: sys.exit(128 + received))


def enter() -> None:
    """Forks, and returns in the child as process 1 of the new namespaces. The parent exits with the child's status.

    Call it before starting a thread or a process. Raises Unavailable, with nothing changed, without the privilege.
    """
    global _entered
    if _entered:
        return
    assert threading.active_count() == 1, "a thread would stay in the machine's namespaces"
    libc = ctypes.CDLL(None, use_errno=True)
    require_programs("ip", "mount")
    if libc.unshare(CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET) != 0:
        raise Unavailable(f"needs root, to create namespaces: {os.strerror(ctypes.get_errno())}")
    parent, held_by_parent = os.pipe()  # Some builds of Python lack os.pidfd_open.
    sys.stdout.flush()
    if child := os.fork():
        for number in STOP_SIGNALS:
            signal.signal(number, lambda received, _: os.kill(child, received))
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        os._exit(code if code >= 0 else 128 - code)
    os.close(held_by_parent)
    if libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
        raise Failure(f"prctl: {os.strerror(ctypes.get_errno())}")
    if select.select([parent], [], [], 0)[0]:  # The parent died before the prctl.
        os._exit(1)
    os.close(parent)
    run("mount", "--no-mtab", "--make-rprivate", "/")
    run("mount", "--no-mtab", "-t", "tmpfs", "none", PRIVATE_DIRECTORY)
    run("mount", "-t", "proc", "none", "/proc")
    run("ip", "link", "set", "lo", "up")
    _entered = True
