#!/usr/bin/env bash
# The Java client, kafka-configs and franz-go against three nodes, over SASL_SSL and over mutual TLS.
#   test_security.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
"$root/cluster-tests/compat/install.sh" franz-secure
exec "$root/cluster-tests/chaos/python.sh" "$root/cluster-tests/compat/secure_clients.py" "$@"
