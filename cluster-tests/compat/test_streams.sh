#!/usr/bin/env bash
# A stateful Kafka Streams job loses its state directory, restores from its changelog and goes on counting.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

install streams
start_cluster offsets.topic.num.partitions=3
"$stele" topic create words -p 2 -r 3
"$stele" topic create counts -p 1 -r 3
for run in 1 2; do
    seq 1000 | awk '{print "word" $1 % 10}' | "$stele" produce words
    timeout 400 java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$KAFKA_PEER/libs/*:$clients/streams/libs/*" \
        -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties" "$here/WordCount.java" "$peers" "$work/state$run" \
        ${run}000 >"$work/said" 2>"$work/streams.errors" || die "run $run failed"
done
grep -E '^restored [1-9][0-9]+$' "$work/said" || die "nothing was restored: $(cat "$work/said")"
"$stele" consume counts --to end -f '%k %s\n' | awk '{last[$1] = $2} END {for (word in last) print word, last[word]}' |
    sort | diff - <(seq -f 'word%g 200' 0 9) || die "wrong counts"
stop_cluster
