#!/usr/bin/env bash
# Long commands and prompts while the cluster changes under them, and the repair of the spread over racks.
#   test_stale_plans.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/stale_plans.py" "$@"
