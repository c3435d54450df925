#!/usr/bin/env bash
# Connection limits and budgets on nodes with many shards, and the return of freed memory.
#   test_large_machine.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/large_machine.py" "$@"
