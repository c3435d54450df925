"""Runs a program on a terminal until it has shown a text:  terminal_shows.py TEXT COMMAND..."""

import os
import pty
import select
import subprocess
import sys
import termios
import time

screen, terminal = pty.openpty()
termios.tcsetwinsize(terminal, (50, 200))
program = subprocess.Popen(sys.argv[2:], stdin=terminal, stdout=terminal, stderr=terminal, start_new_session=True)
shown, deadline = b"", time.monotonic() + 180
try:
    while sys.argv[1].encode() not in shown:
        assert time.monotonic() < deadline and program.poll() is None, shown[-3000:]
        if select.select([screen], [], [], 1)[0]:
            shown += os.read(screen, 1 << 16)
finally:
    program.kill()
    program.wait()
