#!/usr/bin/env bash
# Compares Stele's log cleaner with Kafka's on the same files:  bench_clean.sh [--quick] [--rounds N] [--dir DIR]
# Needs `make bench-programs`, a JDK and Maven. BENCH_CLEAN names another build of bench_clean.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
program=${BENCH_CLEAN:-$root/build/release/bin/bench_clean}
kafka=$root/cluster-tests/kafka/kafka.sh
export KAFKA_PEER=${KAFKA_PEER:-$root/build/kafka-peer} KAFKA_JAVA_OPTS="-XX:+UseG1GC -Xms1g -Xmx1g"
[ -x "$program" ] || { echo "bench_clean.sh: $program is missing; run make bench-programs" >&2 && exit 1; }
"$kafka" install >&2

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkfifo "$work/requests" "$work/responses"
# It ends at the end of its input, that is, with bench_clean.
"$kafka" tool "$root/bench/BenchClean.java" <"$work/requests" >"$work/responses" &
"$program" --kafka "$@" 4>"$work/requests" 3<"$work/responses"
wait $!
