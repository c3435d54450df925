#!/usr/bin/env bash
# Each client that has transactions does the following with the topic, group and transactional id NAME. Every
# transaction writes its value to each of three partitions, and an offset for partition 0.
#   1. It commits "first" with offset 2, and aborts "aborted" with offset 4.
#   2. It writes "fenced" with offset 6. A second producer starts, and the commit has to fail as fenced.
#   3. The second producer commits "second" without an offset.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

tests=(confluent-kafka kafka-python aiokafka kafkajs sarama sarama-newest sarama-1.1 java java-{2.1.1,2.8.2,3.9.1})
[ -z "${TESTS:-}" ] || read -r -a tests <<<"$TESTS"

run() { timeout 240 "$@" "$test" "$peers" 2>"$work/client.errors" || die "$test failed: $(head -n 30 "$work/client.errors")"; }
run_java() { run java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$1/libs/*" "$here/Transactions.java"; }
check_values() { # committed|uncommitted VALUES
    local values
    values=$(read_topic "$test" "$1" -f '%p %s\n' | sort -s -k1,1 | cut -d ' ' -f 2 | xargs)
    [ "$values" = "$2 $2 $2" ] || die "$test: read_$1 gives: $values"
}

start_cluster offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3
for test in "${tests[@]}"; do
    "$stele" topic create "$test" -p 3 -r 3 >/dev/null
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
    check_values committed "first second"
    check_values uncommitted "first aborted fenced second"
    resumed=$(read_topic "$test" uncommitted -p 0 -o stored -X "group.id=$test" -X enable.auto.commit=false -c 1 -f %o)
    [ "$resumed" = 2 ] || die "$test: the group resumes at $resumed"
    echo "$test: commits, aborts, commits offsets and is fenced"
done
stop_cluster
