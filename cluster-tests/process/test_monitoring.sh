#!/usr/bin/env bash
# The alert rules pass their tests, and a node has every metric that they and the dashboard use.
#   test_monitoring.sh [DIRECTORY OF THE PROGRAMS]
# Runs beside no script: it downloads promtool, which a network namespace would prevent.
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/monitoring.py" "$@"
