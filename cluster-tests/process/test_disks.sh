#!/usr/bin/env bash
# Full and hung disks on three nodes: failover, the reported state, the producer's error, and the way back.
#   test_disks.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_disks.py" "$@"
