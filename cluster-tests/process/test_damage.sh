#!/usr/bin/env bash
# Flipped bytes and unreadable sectors on real nodes: refetching, salvage, and what release 0.4 left in mid-repair.
#   test_damage.sh [DIRECTORY OF THE PROGRAMS [OPTION...]]      see --help
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/damage.py" "$@"
