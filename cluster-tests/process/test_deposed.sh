#!/usr/bin/env bash
# A deposed leader does not reset or fail Kafka clients.
#   test_deposed.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/deposed.py" "$@"
