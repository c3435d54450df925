#!/usr/bin/env bash
# Runs the procedures of docs/operations.md. The last ones need root and the git history.
#   test_operations.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/operations.py" "$@"
