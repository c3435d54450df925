#!/usr/bin/env bash
# A Flink job with an exactly-once KafkaSink fails before a commit and after one, in both ways of naming transactions.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"

install flink
javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$clients/flink/libs/*" -d "$work/classes" "$here/FlinkJob.java"
start_cluster transaction.state.log.num.partitions=3
for naming in INCREMENTING POOLING; do
    "$stele" topic create $naming -p 3 -r 3
    timeout 400 java -Xmx768m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.io.tmpdir="$work" \
        -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$clients/flink/libs/*:$work/classes" FlinkJob "$peers" $naming \
        2>"$work/flink.errors" || die "the job failed: $(grep -v '^\s' "$work/flink.errors")"
    eventually is_stable $naming
    read_topic $naming committed | sort -n | diff - <(seq 0 999) >"$work/diff.errors" || die "wrong output with $naming"
    # Flink only logs a refused commit. With POOLING that is expected if the id has been reused since.
    [ $naming = POOLING ] || ! grep 'ERROR.*KafkaCommitter' "$work/flink.errors" || die "a commit was refused"
    echo "$naming: 1000 records, each once, of $(read_topic $naming uncommitted | wc -l) in the log"
done
stop_cluster
