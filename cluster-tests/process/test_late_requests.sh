#!/usr/bin/env bash
# A request that libstele has given up does not reach the node when the network heals.
#   test_late_requests.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/late_requests.py" "$@"
