#!/usr/bin/env bash
# Three Java or librdkafka consumers restart one at a time with KIP-848, and then with the classic protocol again. The
# coordinator is killed while the group has members of both. Kafka's tool then decodes the group's records.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

# With --foreground, the clients stay in this script's process group, and end with it.
java_group() {
    timeout --foreground 400 java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$KAFKA_PEER/libs/*" \
        -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties" "$here/RollingGroup.java" "$@"
}
librdkafka_group() { timeout --foreground 400 "$clients/python/bin/python" "$here/rolling_group.py" "$@"; }
find_coordinator() {
    coordinator=$("$stele" group describe first -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)["groups"][0]["coordinator"])')
}

install python
start_cluster offsets.topic.num.partitions=1 group.consumer.heartbeat.interval.ms=500
"$stele" topic create first -r 3
"$stele" group reset-offsets first first --to earliest --create >/dev/null
for run in java-eager-dynamic java-cooperative-static librdkafka-eager-static librdkafka-cooperative-dynamic; do
    IFS=- read -r client assignor membership <<<"$run"
    "$stele" topic create "$run" -p 6 -r 3
    find_coordinator
    "${client}_group" "$peers" "$run" "$assignor" "$membership" "${nodes[$coordinator]}" 2>"$work/$run.errors" ||
        die "$run failed"
    wait "${nodes[$coordinator]}" 2>/dev/null || true
    begin_with "$coordinator" --node "$coordinator" "${cluster_options[@]}"
    ready "$coordinator"
done
find_coordinator
stop_cluster

"$kafka" dump-log --offsets-decoder --files "$(find "$work/data$coordinator/__consumer_offsets-0" -name '*.log' | paste -sd,)" \
    >"$work/dump" 2>"$work/dump.errors" || die "kafka-dump-log failed"
grep -q '"supportedProtocols":\[{"name":"cooperative-sticky"' "$work/dump" || die "no classic member was decoded"
grep -q 'payload: {"version":"3","data":{"protocolType":"consumer"' "$work/dump" || die "no classic group was decoded"
if grep -m 3 'Error at offset\|"version":"4","data":{"protocolType"' "$work/dump"; then die "wrong records"; fi
