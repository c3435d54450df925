#!/usr/bin/env bash
# `stele cluster rebalance` and `stele node decommission`: plans, refusals, the throttle, an interrupt, and every record.
#   test_rebalance.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_rebalance.py" "$@"
