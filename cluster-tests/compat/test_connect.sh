#!/usr/bin/env bash
# A distributed Connect worker runs a source connector. After a restart, it has the connector and resumes at its offset.
# With exactly-once support, the worker is killed inside a transaction, and each record appears once.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

start_cluster offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
mkdir -p "$work/classes/META-INF/services"
javac -proc:none -cp "$KAFKA_PEER/libs/*" -d "$work/classes" "$here/Counter.java"
echo Counter >"$work/classes/META-INF/services/org.apache.kafka.connect.source.SourceConnector"
cat >"$work/worker.properties" <<P
bootstrap.servers=$peers
group.id=connect
listeners=http://127.0.0.1:$port
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
offset.flush.interval.ms=200
P
start_worker() {
    java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$KAFKA_PEER/libs/*:$work/classes" \
        -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties" org.apache.kafka.connect.cli.ConnectDistributed \
        "$work/worker.properties" 2>>"$work/worker.errors" &
    started[0]=$!
    eventually rest /health
}
rest() { curl -sf --noproxy '*' -m 60 -H 'Content-Type: application/json' -o "$work/said" "http://127.0.0.1:$port$1" "${@:2}"; }
shows() { rest "$1" && grep -q "$2" "$work/said"; }
options=
configure() { eventually rest /connectors/counter/config -X PUT -d '{"connector.class": "Counter", '"$options"' "last": "'"$1"'"}'; }
count_to() {
    configure "$1"
    eventually shows /connectors/counter/offsets "\"at\":$1"
    eventually is_stable numbers
    read_topic numbers committed | cmp - <(seq "$1") || die "the topic does not have the numbers up to $1"
}

start_worker
count_to 500
kill "${started[0]}"
wait "${started[0]}" || true
start_worker
eventually shows /connectors/counter/status '"tasks":.*RUNNING'
count_to 1000
echo "Connect: 1000 records over a restart"

kill "${started[0]}"
wait "${started[0]}" || true
printf '%s\n' exactly.once.source.support=enabled scheduled.rebalance.max.delay.ms=0 >>"$work/worker.properties"
options='"exactly.once.support": "required", "transaction.boundary": "connector",'
has_written() { [ "$(read_topic numbers uncommitted | grep -cx "$1")" -ge "$2" ]; } # NUMBER TIMES
start_worker
configure 1250
eventually has_written 1250 1
kill_started 0
start_worker
eventually has_written 1250 2
read_topic numbers committed | cmp - <(seq 1200) || die "the open transaction is visible"
count_to 1500
echo "Connect: 500 more records exactly once, over a killed worker"
stop_cluster
