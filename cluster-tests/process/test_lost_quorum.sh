#!/usr/bin/env bash
# A lost quorum is reported by /readyz, the log, the metrics and the commands.
#   test_lost_quorum.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/lost_quorum.py" "$@"
