#!/usr/bin/env bash
# A log directory that is missing at one start, and retiring the first of log.dirs, as docs/disks.md describes them.
#   test_log_dirs.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/log_dirs.py" "$@"
