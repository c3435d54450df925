#!/usr/bin/env bash
# Kafka's LogCompactionTester produces updates and tombstones, and compares the compacted topic with what it sent.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

start_cluster log.segment.bytes=100000 log.cleaner.backoff.ms=100 log.cleaner.min.cleanable.ratio=0.01
KAFKA_JAVA_OPTS+=" -Djava.io.tmpdir=$work" timeout 400 "$kafka" tool org.apache.kafka.tools.LogCompactionTester \
    --bootstrap-server "$peers" --messages 100000 --duplicates 10 --percent-deletes 10 --compression-type lz4 --sleep 10 |
    tee "$work/said" || die "LogCompactionTester failed"
grep -q 'Data verification is completed' "$work/said" || die "no verdict"
grep -Eq '[1-9][0-9]\.[0-9]+% reduction' "$work/said" || die "the topic was not compacted"
stop_cluster
