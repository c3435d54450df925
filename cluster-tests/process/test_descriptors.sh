#!/usr/bin/env bash
# Nodes under a low or shrinking file descriptor limit (descriptors.py).
# Usage: test_descriptors.sh [DIRECTORY OF THE PROGRAMS [CASE...]]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
command -v python3 >/dev/null || { echo "needs python3"; exit 77; }
exec python3 -B "$root/cluster-tests/process/descriptors.py" "${1:-$root/build/bin}" "${@:2}"
