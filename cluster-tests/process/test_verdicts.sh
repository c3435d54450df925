#!/usr/bin/env bash
# The command line, the console, the doctor and the metrics give the same verdicts.
#   test_verdicts.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/verdicts.py" "$@"
