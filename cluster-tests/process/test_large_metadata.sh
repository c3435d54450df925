#!/usr/bin/env bash
# Metadata at the documented limits: snapshots of many megabytes, and more ACLs than one response holds.
#   test_large_metadata.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_large_metadata.py" "$@"
