#!/usr/bin/env bash
# Each client that has transactions does the following with the topic, group and transactional id NAME. Every
# transaction writes its value to each of three partitions, and an offset for partition 0.
#   1. It commits "first" with offset 2, and aborts "aborted" with offset 4.
#   2. It writes "fenced" with offset 6. A second producer starts, and the commit has to fail as fenced.
#   3. The second producer commits "second" without an offset.
#   4. For each line of its input, that producer writes the line, prints it, waits for another line, commits and
#      prints again. Meanwhile this script moves its coordinator: by an election, by a clean stop and by a reassignment.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

tests=(confluent-kafka kafka-python aiokafka kafkajs sarama sarama-newest sarama-1.1 java java-{2.1.1,2.8.2,3.9.1})
[ -z "${TESTS:-}" ] || read -r -a tests <<<"$TESTS"

# coordinator, successor and bystander are the three nodes.
find_coordinator() {
    coordinator=$("$stele" txn list | awk -v id="$test" '$1 == id && /Ongoing/ { print $NF }') && [ -n "$coordinator" ] || return 1
    successor=$((coordinator % 3 + 1)) bystander=$(((coordinator + 1) % 3 + 1))
}
has_moved() { find_coordinator 2>/dev/null && [ "$coordinator" != "$1" ]; } # FROM
is_in_sync() { ! "$stele" topic describe --under-replicated -o json | grep '"partition"' >/dev/null; }
reassign() { "$stele" partition reassign "__transaction_state/0=$1" --wait >"$work/reassign.errors" 2>&1; }

move_coordinator() { # HOW
    local from
    eventually find_coordinator
    from=$coordinator
    case $1 in
    election) reassign "$successor,$bystander,$from" && "$stele" partition elect __transaction_state/0 >/dev/null ;;
    stop) end "$from" TERM && stopped=$from ;;
    reassignment) reassign "$successor,$bystander" ;;
    esac || die "$test: the $1 failed"
    eventually has_moved "$from"
}

# The leaders return too, because KafkaJS can drop a part of a send whose leader has moved.
restart_stopped() {
    begin_with "$stopped" --node "$stopped" "${cluster_options[@]}"
    ready "$stopped"
    eventually is_in_sync
    "$stele" partition elect "$test" >/dev/null
}

# The clients end at an empty line, because a restarted node inherits their input.
run() {
    local how said from to
    rm -f "$work/from" "$work/to" && mkfifo "$work/from" "$work/to"
    timeout 240 "$@" "$test" "$peers" <"$work/to" >"$work/from" 2>"$work/client.errors" &
    started[0]=$!
    exec {to}>"$work/to" {from}<"$work/from"
    for how in "${moves[@]}"; do
        echo "$how" >&$to
        read -r said <&$from || true
        [ "$said" = "$how" ] || die "$test failed before the $how: $(head -n 30 "$work/client.errors")"
        [ "$how" = end ] || move_coordinator "$how"
        echo commit >&$to
        read -r said <&$from || die "$test failed after the $how: $(head -n 30 "$work/client.errors")"
        [ "$how" != stop ] || restart_stopped
    done
    echo >&$to
    wait "${started[0]}" || die "$test failed: $(head -n 30 "$work/client.errors")"
    unset 'started[0]'
    exec {to}>&- {from}<&-
}
run_java() { run java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$1/libs/*" "$here/Transactions.java"; }
check_values() { # committed|uncommitted VALUES
    local values
    values=$(read_topic "$test" "$1" -f '%p %s\n' | sort -s -k1,1 | cut -d ' ' -f 2 | xargs)
    [ "$values" = "$2 $2 $2" ] || die "$test: read_$1 gives: $values"
}

start_cluster offsets.topic.num.partitions=3 transaction.state.log.num.partitions=1
for test in "${tests[@]}"; do
    "$stele" topic create "$test" -p 3 -r 3 >/dev/null
    moves=(election stop reassignment end)
    [ "$test" != kafka-python ] || moves=(election reassignment end) # it hangs when its coordinator stops, also on Kafka
    case $test in
    confluent-kafka | kafka-python | aiokafka)
        install python
        run "$clients/python/bin/python" "$here/python_transactions.py"
        ;;
    kafkajs)
        install kafkajs
        NODE_PATH=$clients/kafkajs/node_modules run node "$here/kafkajs_transactions.js"
        ;;
    sarama*)
        install go-transactions
        run "$clients/go-transactions/go_transactions"
        ;;
    java) run_java "$KAFKA_PEER" ;;
    java-*)
        install "$test"
        run_java "$clients/$test"
        ;;
    *) die "there is no test '$test'" ;;
    esac
    eventually is_stable "$test"
    check_values committed "first second ${moves[*]}"
    check_values uncommitted "first aborted fenced second ${moves[*]}"
    resumed=$(read_topic "$test" uncommitted -p 0 -o stored -X "group.id=$test" -X enable.auto.commit=false -c 1 -f %o)
    [ "$resumed" = 2 ] || die "$test: the group resumes at $resumed"
    echo "$test: commits, aborts, commits offsets, is fenced and follows its coordinator"
done
stop_cluster
