#!/usr/bin/env bash
# Nodes that move or join, a copied disk, and what `stele quorum recover` refuses, reports and fences.
#   test_membership.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_membership.py" "$@"
