#!/usr/bin/env bash
# Greedy clients push every kind of memory at once. The process stays within memory.limit, and others are served.
#   [LIMIT_MIB=128] test_pool.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_pool.py" "$@"
