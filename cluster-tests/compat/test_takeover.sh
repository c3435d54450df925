#!/usr/bin/env bash
# Follows docs/migrate.md: Stele takes over the disks of three Kafka brokers, and gives them back. A librdkafka group and
# an exactly-once Streams job run on Kafka, on Stele and on Kafka again, and process every record once. The producers
# only reconnect. Kafka 4.4 is killed, one broker after the other. TAKEOVER_VERSIONS chooses other releases.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
# shellcheck source=cluster-tests/process/takeover_lib.sh
. "$root/cluster-tests/process/takeover_lib.sh"

LOAD=1 LIBRDKAFKA=2 STREAMS=3 # indexes in `started`; brokers follow from 11
java=(java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$KAFKA_PEER/libs/*:$clients/streams/libs/*:$work"
    -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties")
load=("$clients/python/bin/python" "$here/migration_load.py")
newest=$KAFKA_PEER

stop() { # INDEX
    kill -TERM "${started[$1]}"
    wait "${started[$1]}" || die "process $1 ended with $?"
    unset "started[$1]"
}
has_lines() { [ "$(wc -l <"$work/$1")" -ge "$2" ]; }                          # FILE COUNT
await_more() { eventually has_lines "$1" $(($(wc -l <"$work/$1") + 100)); }   # FILE
written() { sed -n "s/^$1 //p" "$work/written"; }                             # TOPIC
counts() { read_topic exact-counts committed -f '%k %s\n' 2>>"$work/kcat.errors"; }
has_counts() { [ "$(counts | wc -l)" -ge "$1" ]; } # COUNT
has_read_all() { [ -z "$(sort "$work/librdkafka" | comm -23 "$work/expected" -)" ]; }
is_compacted() { grep -q profiles "$KAFKA_NODES"/node1/*/cleaner-offset-checkpoint; }
on_all() { for k in 1 2 3; do takeover "$@" --config "$KAFKA_NODES/node$k/server.properties" --yes; done; }

# Returns when the load, the group and the job have each made progress. An earlier load first shows that it goes on. The
# new one gets new producer ids, and aborts the transaction that the earlier one has left open.
run_applications() { # NAME [JAVA_OPTION]
    "${load[@]}" "$peers" consume >>"$work/librdkafka" 2>>"$work/librdkafka.errors" &
    started[LIBRDKAFKA]=$!
    "${java[@]}" "${@:2}" WordCount "$peers" "$KAFKA_NODES/state-$1" exactly_once_v2 2>>"$work/streams.errors" &
    started[STREAMS]=$!
    [ -z "${started[LOAD]:-}" ] || { await_more written && stop $LOAD; }
    "${load[@]}" "$peers" "$1" >>"$work/written" 2>>"$work/load.errors" &
    started[LOAD]=$!
    await_more written
    await_more librdkafka
    eventually has_counts "$(written exact-words | wc -l)"
    echo "$1: the applications work at second $SECONDS"
}
# A starting Kafka 3.3 can list no broker. librdkafka may then lose its group's Metadata request, and wait five minutes.
await_brokers() {
    for k in 1 2 3; do started[10 + k]=$("$kafka" pid $k); done
    for k in 1 2 3; do eventually knows_all_brokers $k; done
}
is_gone() { ! grep -qs kafka.Kafka "/proc/$1/cmdline"; }
stop_brokers() { # SIGNAL NODE...
    local k
    for k in "${@:2}"; do kill "-$1" "${started[10 + k]}"; done
    for k in "${@:2}"; do
        eventually python3 -c 'import fcntl, sys
fcntl.lockf(open(sys.argv[1], "a"), fcntl.LOCK_EX)' "$KAFKA_NODES/node$k/data/.lock"
        eventually is_gone "${started[10 + k]}"
        unset "started[10 + k]"
    done
}
knows_all_brokers() { kcat -b "127.0.0.1:$((KAFKA_PORT + $1))" -L 2>>"$work/kcat.errors" | grep ' 3 brokers' >/dev/null; } # NODE
describe_profiles() { kcat -b "$peers" -L -t profiles 2>>"$work/kcat.errors" | grep 'partition 0,'; }
is_without_3() { [[ $(describe_profiles) =~ leader\ ([12]),.*isrs:\ [12],[12]$ ]]; }
# Leaves a replica that is out of the ISR, and an in-sync one that lacks the leader's last record.
kill_in_turn() {
    stop_brokers KILL 3
    eventually is_without_3
    local leader=${BASH_REMATCH[1]}
    await_more written
    stop_brokers KILL $((3 - leader))
    echo last:leader | kcat -b "127.0.0.1:$((KAFKA_PORT + leader))" -P -t profiles -p 0 -K: -X acks=1 -E 2>>"$work/kcat.errors"
    echo "profiles last:leader" >>"$work/written"
    stop_brokers KILL "$leader"
}
start_stele() {
    for k in 1 2 3; do begin_from $k "$KAFKA_NODES/node$k/server.properties"; done
    for k in 1 2 3; do ready $k; done
}

check_results() {
    { written orders && written payments; } | cut -d: -f2 | sort >"$work/expected"
    eventually has_read_all
    eventually has_counts "$(written exact-words | wc -l)"
    stop $LIBRDKAFKA
    kill_started $STREAMS
    sort "$work/librdkafka" | diff "$work/expected" - >"$work/diff.errors" || die "the group lost or repeated records"
    counts | sort | diff <(written exact-words | cut -d: -f2 | awk '{print $1, ++count[$1]}' | sort) - >"$work/diff.errors" ||
        die "the Streams job lost or repeated records"
    last_values() { awk -F: '{last[$1] = $2} END {for (key in last) if (last[key] != "") print key, last[key]}' | sort; }
    read_topic profiles committed -f '%k:%s\n' | last_values | diff <(written profiles | last_values) - >"$work/diff.errors" ||
        die "the compacted topic has wrong values"
    [ "$(read_topic added committed)" = "on Stele" ] || die "Kafka lacks the topic that Stele created"
}

round_trip() { # VERSION
    KAFKA_PORT=$("$kafka" free-port)
    export KAFKA_PORT KAFKA_NODES=$work/kafka-$1 KAFKA_PEER=$newest
    [ "$1" = 4.4.0 ] || { install "broker-$1" && KAFKA_PEER=$clients/broker-$1; }
    # Just after its start, Kafka 3.3 can write a transaction's new state and never respond.
    export LOAD_TIMEOUT_MS=
    [ "$1" != 3.3.1 ] || LOAD_TIMEOUT_MS=30000
    # Otherwise the last broker waits five minutes for a quorum that has gone.
    { cat "$work/common.conf" && { [ "$1" = 4.4.0 ] || echo controlled.shutdown.enable=false; }; } >"$KAFKA_PEER_CONF"
    peers=$("$kafka" start 3) || { "$kafka" stop && die "Kafka $1 does not start"; }
    export STELE_BOOTSTRAP=$peers
    await_brokers
    truncate -s 0 "$work"/{written,librdkafka,log1,log2,log3}
    "${load[@]}" "$peers" create 2>>"$work/create.errors" || die "cannot create the topics"
    run_applications kafka -Dreplace.threads=true
    eventually is_compacted
    takeover plan "$KAFKA_NODES/node1/data"
    sed /^controlled.shutdown/d "$KAFKA_NODES/node1/server.properties" >"$work/for-stele.properties"
    takeover apply --dry-run --config "$work/for-stele.properties"
    refused 'is running' plan "$KAFKA_NODES"/node?/data --to "$work/plan.bin"
    refused 'is in use' undo --config "$KAFKA_NODES/node1/server.properties" --yes
    stop $LIBRDKAFKA # its offsets are not in a transaction
    if [ "$1" = 4.4.0 ]; then
        kill_in_turn
    else
        stop_brokers TERM 3
        [ "$1" != 3.9.1 ] || { eventually is_without_3 && await_more written; }
        stop_brokers TERM 1 2
        sed -i /^controlled.shutdown/d "$KAFKA_NODES"/node?/server.properties
    fi
    kill_started $STREAMS

    takeover plan "$KAFKA_NODES"/node?/data --config "$KAFKA_NODES/node1/server.properties" --to "$work/plan.bin"
    on_all apply "$work/plan.bin"
    start_stele
    run_applications stele
    "$stele" topic create added -p 1 >/dev/null
    echo "on Stele" | "$stele" produce added
    stop $LIBRDKAFKA
    kill_started $STREAMS
    stop_cluster
    [ "$1" = 4.4.0 ] || ! grep 'unclean election' "$work"/log? || die "a clean stop has led to an unclean election"

    takeover plan "$KAFKA_NODES"/node?/data --to "$work/back.bin"
    for k in 1 2 3; do takeover give-back "$work/back.bin" --config "$KAFKA_NODES/node$k/server.properties" --dry-run; done
    on_all give-back "$work/back.bin"
    "$kafka" restart 1 2 3 || { "$kafka" stop && die "Kafka $1 does not start again: $(tail -n 20 "$KAFKA_NODES"/node?/out.log)"; }
    await_brokers
    run_applications again
    stop $LOAD
    check_results
    stop_brokers KILL 1 2 3
    echo "Kafka $1: $(wc -l <"$work/expected") records and $(written exact-words | wc -l) counts, each once, by second $SECONDS"
}

install python
install streams
"${java[@]}" com.sun.tools.javac.Main -proc:none -d "$work" "$here/WordCount.java"
export KAFKA_HEAP=256m KAFKA_PEER_CONF=$work/kafka.conf
printf '%s\n' offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3 min.insync.replicas=2 \
    log.cleaner.backoff.ms=500 log.cleaner.dedupe.buffer.size=4194304 initial.broker.registration.timeout.ms=240000 \
    'log.dirs={dir}/data,{dir}/more' >"$work/common.conf"
for version in ${TAKEOVER_VERSIONS:-4.4.0 3.9.1 3.3.1}; do round_trip "$version"; done
