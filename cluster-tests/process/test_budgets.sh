#!/usr/bin/env bash
# Producer state and metadata stay within their budgets on three nodes, and other clients keep working.
#   test_budgets.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_budgets.py" "$@"
