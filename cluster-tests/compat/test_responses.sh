#!/usr/bin/env bash
# One Kafka broker and one node get the requests of requests*.txt. The responses differ only as differences.txt says.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

KAFKA_PORT=$("$kafka" free-port)
export KAFKA_PORT KAFKA_NODES=$work/kafka KAFKA_HEAP=512m KAFKA_PEER_CONF=$work/kafka.conf
printf '%s\n' {offsets.topic,transaction.state.log}.num.partitions=1 group.initial.rebalance.delay.ms=0 \
    group.consumer.assignment.interval.ms=0 \
    transaction.abort.timed.out.transaction.cleanup.interval.ms=100 >"$work/conf"
# By default, Kafka assigns partitions in the background, so that the epoch in a response would depend on timing.
printf '%s\n' share.coordinator.state.topic.{num.partitions,replication.factor,min.isr}=1 \
    group.consumer.assignor.offload.enable=false |
    cat "$work/conf" - >"$KAFKA_PEER_CONF"
"$kafka" start 1 >/dev/null
started+=("$("$kafka" pid 1)")
peers=127.0.0.1:${ports[0]}
begin_with 1 --config "$work/conf"
ready 1

responses() { # kafka|stele SCRIPT
    local port=${ports[0]}
    [ "$1" = stele ] || port=$((KAFKA_PORT + 1))
    "$kafka" tool "$here/Responses.java" 127.0.0.1 "$port" "$2" >>"$work/$1.txt" || die "$2 failed on $1"
}
create_stuck() { # kafka|stele FIELDS
    echo "await create_topics 4 {topics:[{name:'stuck', num_partitions:-1, replication_factor:-1, $2}]}" >"$work/create"
    responses "$1" "$work/create"
}
cat "$here"/requests{,_share}.txt >"$work/requests"
responses kafka "$work/requests"
responses stele "$work/requests"

# A transaction stays in Prepare while its marker is too large for Kafka's topic, or the only replica of ours is away.
create_stuck kafka "configs:[{name:'max.message.bytes', value:'70'}]"
begin_with 2 --config "$work/conf" --set node.id=2
ready 2
create_stuck stele "assignments:[{broker_ids:[2]}]"
end 2 TERM
responses kafka "$here/requests_prepared.txt"
responses stele "$here/requests_prepared.txt"
end 1 TERM
diff --old-line-format='kafka %L' --new-line-format='stele %L' --unchanged-line-format='' "$work"/{kafka,stele}.txt |
    sort -s -k 2,2 >"$work/differences" || true
diff <(grep -v '^#' "$here/differences.txt") "$work/differences" || die "the differences (>) are not those listed (<)"
echo "$(cut -d ' ' -f 1 "$work/kafka.txt" | uniq | wc -l) requests, $(cut -d ' ' -f 2 "$work/differences" | uniq | wc -l) differ"
