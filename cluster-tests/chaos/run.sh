#!/usr/bin/env bash
# Runs the fault-injection suite (docs/dev/chaos.md). See run.sh --help.
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/python.sh" "$here/chaos.py" "$@"
