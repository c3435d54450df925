#!/usr/bin/env bash
# The longest gap in writes and commits under each fault, on Stele and on Kafka. See docs/dev/benchmarks.md.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
exec "$root/cluster-tests/chaos/python.sh" "$root/cluster-tests/chaos/stalls.py" "$@"
