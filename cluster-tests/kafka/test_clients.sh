#!/usr/bin/env bash
# Kafka's clients against three nodes: kcat, the admin tools, and VerifiableProducer with a VerifiableConsumer of each
# group protocol while every node is killed in turn, and with it the partition leaders and the group coordinators.
#   test_clients.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
here=$root/cluster-tests/kafka
bin=${1:-$root/build/bin}
name=test_clients
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$here/java_lib.sh"
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
export STELE_BOOTSTRAP=$peers
step() { echo "$SECONDS s: $*"; }

eventually() { # COMMAND...
    local deadline=$((SECONDS + 120))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || die "timed out: $*: $(cat "$work/said")"
        sleep 0.1
    done
}
start() {
    begin_with "$1" --node "$1" --set "log.dirs=$work/data$1,$work/other$1" --set offsets.topic.num.partitions=3 \
        --set transaction.state.log.num.partitions=1 --set group.initial.rebalance.delay.ms=0 \
        --set auto.leader.rebalance.enable=false
}

: >"$work/said"
coproc tools { exec "$kafka" tool "$here/Tools.java" "$work/said" 2>"$work/tools.errors"; }
started+=($!)
for k in 1 2 3; do start $k; done
for k in 1 2 3; do ready $k; done

# --- kcat ---

kc() { timeout 120 kcat -b "$peers" "$@"; }
lists_brokers() { [ "$(kc -L | grep -c '^  broker [123] at 127.0.0.1')" = 3 ]; }
eventually lists_brokers
seq 1000 | sed 's/.*/key&:value & value & value &/' >"$work/lines"
for codec in none gzip snappy lz4 zstd; do
    kc -P -t "$codec" -K : -z "$codec" -H origin=kcat -X enable.idempotence=true -X linger.ms=100 <"$work/lines"
    kc -C -t "$codec" -eq -X fetch.wait.max.ms=10 -f '%k:%s %h\n' | cmp - <(sed 's/$/ origin=kcat/' "$work/lines") ||
        die "kcat reads other $codec records than it wrote"
    "$stele" consume "$codec" --to end -f '%k:%s\n' | cmp - "$work/lines" || die "stele reads other $codec records"
    "$stele" dump "$work"/{data,other}1/"$codec"-0/*.log >"$work/said" 2>&1 || true # it is in one of the two
    grep -q "compresscodec: $codec" "$work/said" || die "kcat did not compress with $codec"
done
kc -G shared -X auto.offset.reset=earliest -q -c 400 -f '%k:%s\n' none >"$work/read"
"$stele" consume none --group shared --to end -f '%k:%s\n' >>"$work/read"
cmp "$work/read" "$work/lines" || die "a native consumer does not resume at kcat's offset"
echo committed | kc -P -t none -X transactional.id=kcat 2>"$work/said" || die "kcat's transaction failed: $(cat "$work/said")"
[ "$(kc -C -t none -o 1000 -c 1 -q -X isolation.level=read_committed -X fetch.wait.max.ms=10)" = committed ] ||
    die "kcat does not read what it committed"
step "kcat"

# --- admin tools ---

run() { # CLASS ARGUMENT...: its output is in $work/said
    local status IFS=$'\t'
    echo "$*" >&"${tools[1]}"
    read -r -t 180 status <&"${tools[0]}" || die "no answer from $1: $(cat "$work/said")"
    return "$status"
}
says() { # PATTERN CLASS ARGUMENT...
    local command=("$2" --bootstrap-server "$peers" "${@:3}")
    [ "$2" != ClusterTool ] || command=("${@:2}" --bootstrap-server "$peers")
    run "${command[@]}" && grep -Pzq -- "$1" "$work/said"
}
expect() { says "$@" || die "${*:2}: expected '$1', got: $(cat "$work/said")"; }
refused() { if says "$@" || ! grep -Pzq -- "$1" "$work/said"; then die "${*:2}: expected error '$1', got: $(cat "$work/said")"; fi; }
groups=consumer.group.ConsumerGroupCommand reassign=reassign.ReassignPartitionsCommand

expect 'Created topic a' TopicCommand --create --topic a --replica-assignment 1:2,2:3 --config retention.ms=3600000
refused "topic 'a' already exists" TopicCommand --create --topic a
refused 'cannot be 4' TopicCommand --create --topic b --replication-factor 4
refused 'Unknown topic config name' TopicCommand --create --topic b --config no.such.config=1
expect '' TopicCommand --alter --topic a --partitions 3
eventually says 'PartitionCount: 3.*retention.ms=3600000.*\n.*Partition: 0\tLeader: 1\tReplicas: 1,2\tIsr: 1,2' \
    TopicCommand --describe --topic a
expect 'a\ngzip\nlz4\nnone\nsnappy\nzstd\n' TopicCommand --list --exclude-internal
expect '' TopicCommand --delete --topic lz4
eventually says 'gzip\nnone\n' TopicCommand --list

expect 'Completed' ConfigCommand --alter --topic a --add-config 'cleanup.policy=[compact,delete]' --delete-config retention.ms
eventually says 'are:\n  cleanup.policy=(compact,delete|delete,compact) [^\n]*\n$' ConfigCommand --describe --topic a
expect 'Completed' ConfigCommand --alter --broker 2 --add-config log.cleaner.threads=2
eventually says 'log.cleaner.threads=2 ' ConfigCommand --describe --broker 2
expect 'Completed' ConfigCommand --alter --broker-defaults --add-config log.retention.ms=86400000
eventually says 'log.retention.ms=86400000 ' ConfigCommand --describe --broker-defaults

expect 'shared\n' $groups --list
expect 'shared +none +0 +1000 +1002 +2 ' $groups --describe --group shared
expect 'shared +none +0 +990' $groups --group shared --reset-offsets --topic none --shift-by -10 --execute
expect 'shared +none +0 +990 +1002 +12 ' $groups --describe --group shared
expect 'Successful' $groups --group shared --delete-offsets --topic none
expect 'successful' $groups --delete --group shared

expect 'gzip:0:1000\n' GetOffsetShell --topic gzip
echo '{"version": 1, "partitions": [{"topic": "gzip", "partition": 0, "offset": 300}]}' >"$work/plan"
expect 'low_watermark: 300' DeleteRecordsCommand --offset-json-file "$work/plan"
expect 'gzip:0:300\n' GetOffsetShell --topic gzip --time earliest
expect '"partition":"zstd-0","size":[1-9]' LogDirsCommand --describe --topic-list zstd

echo '{"version": 1, "partitions": [{"topic": "a", "partition": 0, "replicas": [3, 1],
    "log_dirs": ["'"$work"'/other3", "any"]}]}' >"$work/plan"
expect 'Successfully started' $reassign --execute --reassignment-json-file "$work/plan" --throttle 10000000
eventually says 'a-0 is completed(?s).*a-0-3 completed successfully.*Clearing' $reassign --verify --reassignment-json-file "$work/plan"
expect 'No partition reassignments' $reassign --list
expect 'Successfully completed' LeaderElectionCommand --election-type preferred --topic a --partition 0
eventually says 'Partition: 0\tLeader: 3\tReplicas: 3,1' TopicCommand --describe --topic a

expect 'LeaderId: +[123]\n(?s).*CurrentVoters: .*"id": 3' MetadataQuorumCommand describe --status
expect '(?s)Leader.*Follower.*Follower' MetadataQuorumCommand describe --replication
expect 'stele.feature.level.*FinalizedVersionLevel: [4-9]' FeatureCommand describe
expect 'metadata.version.*FinalizedVersionLevel: 4.0-IV3' FeatureCommand describe
expect 'Cluster ID: [-\w]{22}\n' ClusterTool cluster-id
expect "\\n3 +127.0.0.1 +${ports[2]} " ClusterTool list-endpoints

one_record=(ProducerPerformance --num-records 1 --record-size 10 --throughput -1)
expect '1 records sent' "${one_record[@]}" --topic automatic
expect '1 records sent' "${one_record[@]}" --topic automatic --transactional-id java
eventually says 'java\s+\d\s+\d+\s+CompleteCommit' TransactionsCommand list
expect 'java\s+\d+\s+1\s+CompleteCommit' TransactionsCommand describe --transactional-id java # the epoch of KIP-890
expect 'Duration\(min\)\s*$' TransactionsCommand find-hanging --broker-id 1 # it asks followers too
step "admin tools"

# --- failovers ---

expect 'Created' TopicCommand --create --topic t --partitions 3 --replication-factor 3
printf 'enable.idempotence=true\nretries=2147483647\ndelivery.timeout.ms=300000\n' >"$work/producer.properties"
verifiable() { # OUTPUT CLASS ARGUMENT...
    : >"$work/$1"
    "$kafka" tool "org.apache.kafka.tools.$2" --bootstrap-server "$peers" --topic t "${@:3}" >"$work/$1" 2>"$work/$1.errors" &
    started+=($!)
}
verifiable produced VerifiableProducer --throughput 200 --acks -1 --repeating-keys 30 \
    --command-config "$work/producer.properties"
for protocol in classic consumer; do
    verifiable $protocol VerifiableConsumer --group-id $protocol --group-protocol $protocol --verbose
done

count() { grep -c "$2" "$work/$1" || true; }
has() { [ "$(count "$1" "$2")" -ge "$3" ]; }
progresses() {
    local acknowledged='producer_send_success' committed='"offsets_committed".*"success":true' protocol
    eventually has produced $acknowledged $(($(count produced $acknowledged) + 100))
    for protocol in classic consumer; do
        eventually has $protocol "$committed" $(($(count $protocol "$committed") + 3))
    done
}
in_sync() { # TOPIC
    says '(Isr: \d,\d,\d(?s).*){3}' TopicCommand --describe --topic "$1"
}
progresses
step "the verifiable clients run"
for k in 1 2 3; do # whichever node leads or coordinates is killed, now or later
    eventually in_sync t
    eventually in_sync __consumer_offsets
    end $k KILL
    progresses
    start $k
    ready $k
    step "the clients went on without node $k"
done

stop() { kill "${started[$1]}" && { wait "${started[$1]}" || true; } && started[$1]=0; }
stop 1
for protocol in classic consumer; do
    eventually says "(\\n$protocol +t +\\d +\\d+ +\\d+ +0 .*){3}" $groups --describe --group $protocol
done
stop 2
stop 3
kc -C -t t -eq -X fetch.wait.max.ms=10 -f '%p %o %s\n' >"$work/stored"
python3 "$here/verify_events.py" "$work"/{stored,produced,classic,consumer} || die "records were lost or duplicated"
for k in 1 2 3; do end $k TERM; done
step "done"
