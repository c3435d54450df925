#!/usr/bin/env bash
# A node and its environment: SIGHUP, CPU affinity, an unread standard error, and failing file operations.
#   test_host.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_host.py" "$@"
