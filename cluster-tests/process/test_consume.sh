#!/usr/bin/env bash
# A running `stele consume` follows added partitions and frozen leaders, and reports an outage and a deleted topic.
# Its requests grow linearly with the partitions.
#   test_consume.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_consume.py" "$@"
