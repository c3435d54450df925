#!/usr/bin/env bash
# A mirror copies records, transactions and group offsets from Kafka 3.9, and refuses Kafka 2.8 with the reason.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"

kafka=$root/cluster-tests/kafka/kafka.sh
export KAFKA_HEAP=384m KAFKA_JAVA_OPTS="-XX:+UseSerialGC -XX:TieredStopAtLevel=1" KAFKA_PEER_CONF=$work/kafka.conf
printf '%s\n' offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 \
    log.cleaner.dedupe.buffer.size=4194304 >"$KAFKA_PEER_CONF"

start_kafka() { # VERSION
    install "broker-$1"
    KAFKA_PORT=$("$kafka" free-port)
    export KAFKA_PORT KAFKA_PEER=$clients/broker-$1 KAFKA_NODES=$work/kafka-$1
    source=$("$kafka" start 1) || die "Kafka $1 does not start: $(tail "$KAFKA_NODES"/node1/*.log)"
    started[1]=$("$kafka" pid 1)
    seq 100 | kcat -b "$source" -P -t orders -z lz4
}
mirror() { "$stele" mirror "$@" >"$work/mirror.errors" 2>&1; }

start_cluster offsets.topic.num.partitions=3

start_kafka 2.8.2
! mirror create old --from "$source" --topics orders || die "Kafka 2.8 is accepted"
grep 'Kafka 3\.1' "$work/mirror.errors" || die "the refusal does not name the oldest release"
kill -KILL "${started[1]}"

start_kafka 3.9.1
timeout 120 kcat -b "$source" -G billing -qe -X auto.offset.reset=earliest orders >"$work/read"
seq 101 200 | kcat -b "$source" -P -t orders -X transactional.id=writer 2>"$work/kcat.errors"
mirror create old --from "$source" --topics orders || die "Kafka 3.9 is refused"
mirror verify old || die "the copy differs"
mirror promote old --yes || die "the promotion fails"
seq 201 300 | kcat -b "$peers" -P -t orders -X enable.idempotence=true
timeout 120 kcat -b "$peers" -G billing -qe -X auto.offset.reset=earliest orders >>"$work/read"
seq 300 | diff - "$work/read" >"$work/diff.errors" || die "the group lost or repeated records"
echo "Kafka 3.9.1: the group read 300 records, each once"
stop_cluster
