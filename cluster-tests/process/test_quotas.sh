#!/usr/bin/env bash
# Client quotas on three nodes, with libstele and kcat.
#   test_quotas.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/quotas.py" "$@"
