#!/usr/bin/env bash
# Producers with default settings give their application no error while nodes start, stop, die, are cut off, are at their
# connection limit or have no token keys.
#   test_turned_away.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
for name in kafkajs python go-producers; do "$root/cluster-tests/compat/install.sh" "$name"; done
exec timeout 600 "$root/cluster-tests/chaos/python.sh" "$root/cluster-tests/compat/turned_away.py" "$@"
