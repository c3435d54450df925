#!/usr/bin/env bash
# ACLs on three nodes, with libstele, kcat and the console.
#   test_acls.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/acls.py" "$@"
