#!/usr/bin/env bash
# A stateful Kafka Streams job loses its state directory, restores from its changelog and goes on counting.
# With exactly_once_v2, one instance is killed and one is frozen inside a transaction, and each count appears once.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

word_count=(java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$KAFKA_PEER/libs/*:$clients/streams/libs/*"
    -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties" "$here/WordCount.java" "$peers")
add_words() { seq 1000 | awk '{print "word" $1 % 10}' | "$stele" produce "$1"; }

install streams
start_cluster offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3
"$stele" topic create words -p 2 -r 3
"$stele" topic create counts -p 1 -r 3
for run in 1 2; do
    add_words words
    timeout 400 "${word_count[@]}" "$work/state$run" ${run}000 >"$work/said" 2>"$work/streams.errors" || die "run $run failed"
done
grep -E '^restored [1-9][0-9]+$' "$work/said" || die "nothing was restored: $(cat "$work/said")"
"$stele" consume counts --to end -f '%k %s\n' | awk '{last[$1] = $2} END {for (word in last) print word, last[word]}' |
    sort | diff - <(seq -f 'word%g 200' 0 9) || die "wrong counts"

start_instance() { # NUMBER
    "${word_count[@]}" "$work/instance$1" exactly_once_v2 >"$work/said$1" 2>"$work/instance$1.errors" &
    started[$1]=$!
}
hold_in_transaction() { # NUMBER
    touch "$work/instance$1.hold"
    add_words exact-words
    eventually grep -qs holding "$work/said$1"
    eventually has_unstable_counts
}
has_unstable_counts() { ! is_stable exact-counts; }
has_counted() { [ "$(read_topic exact-counts committed | wc -l)" -ge $(($1 * 10)) ] && is_stable exact-counts; }
check_counts() { # LAST
    eventually has_counted "$1"
    read_topic exact-counts committed -f '%k %s\n' | sort -s -k1,1 |
        diff - <(for word in word{0..9}; do seq -f "$word %g" "$1"; done) >"$work/diff.errors" || die "wrong counts up to $1"
}
"$stele" topic create exact-words -p 2 -r 3
"$stele" topic create exact-counts -p 2 -r 3
start_instance 1
hold_in_transaction 1
kill_started 1
start_instance 2 # has other transactional ids, so the open transaction has to time out
check_counts 100

hold_in_transaction 2
kill -STOP "${started[2]}"
start_instance 3
check_counts 200
rm "$work/instance2.hold"
kill -CONT "${started[2]}"
kill_started 3
add_words exact-words
check_counts 300 # the instance that was frozen has survived its fencing
kill_started 2
has_aborted_records exact-counts || die "no transaction was aborted"
echo "exactly_once_v2: 3000 counts, each once"
stop_cluster
