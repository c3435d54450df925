#!/usr/bin/env bash
# How long running clients need to leave a frozen leader, and false failovers on a busy machine. See docs/dev/benchmarks.md.
root=$(dirname "${BASH_SOURCE[0]}")/..
exec "$root/cluster-tests/chaos/python.sh" "$root/cluster-tests/chaos/frozen.py" "$@"
