#!/usr/bin/env bash
# Every version of every API in proto/kafka/messages.schema agrees with Kafka's message classes (Messages.java).
#   test_messages.sh [DIRECTORY OF kafka_echo]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
timeout 600 "$kafka" tool "$root/cluster-tests/kafka/Messages.java" "$root/proto/kafka/messages.schema" \
    "${1:-$root/build/release/bin}/kafka_echo"
