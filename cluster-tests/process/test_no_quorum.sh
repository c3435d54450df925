#!/usr/bin/env bash
# New producers and consumers work while the metadata quorum is lost.
#   test_no_quorum.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/no_quorum.py" "$@"
