#!/usr/bin/env bash
# Each fault of the harness has its effect, and a killed harness leaves nothing behind.
#   test_harness.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/../chaos/test_harness.py" "$@"
