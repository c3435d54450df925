#!/usr/bin/env bash
# Follows docs/migrate.md from three Kafka brokers under load, while brokers and nodes are killed. A Java group, a
# librdkafka group and an exactly-once Streams job then move over, and process every record once.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

LOAD=1 JAVA=2 LIBRDKAFKA=3 STREAMS=4 # indexes in `started`; brokers follow from 11
java=(java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$KAFKA_PEER/libs/*:$clients/streams/libs/*"
    -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties")
load=("$clients/python/bin/python" "$here/migration_load.py")

start_load() { # SERVERS NAME
    "${load[@]}" "$1" "$2" >>"$work/written" 2>>"$work/load.errors" &
    started[LOAD]=$!
}
start_consumers() { # SERVERS STATE_DIRECTORY [JAVA_OPTION]
    "${java[@]}" org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server "$1" --group java --from-beginning \
        --include 'orders|payments' --isolation-level read_committed >>"$work/java" 2>>"$work/java.errors" &
    started[JAVA]=$!
    "${load[@]}" "$1" consume >>"$work/librdkafka" 2>>"$work/librdkafka.errors" &
    started[LIBRDKAFKA]=$!
    "${java[@]}" "${@:3}" "$here/WordCount.java" "$1" "$work/$2" exactly_once_v2 2>>"$work/streams.errors" &
    started[STREAMS]=$!
}
stop() { # INDEX STATUS
    local status=0
    kill -TERM "${started[$1]}"
    wait "${started[$1]}" || status=$?
    unset "started[$1]"
    [ $status = "$2" ] || die "process $1 ended with $status"
}
stop_consumers() {
    stop $JAVA 143
    stop $LIBRDKAFKA 0
    kill_started $STREAMS
}

has_lines() { [ "$(wc -l <"$work/$1")" -ge "$2" ]; } # FILE COUNT
has_all() { # GROUP
    sort "$work/$1" | comm -23 "$work/expected" - >"$work/missing.errors" && [ ! -s "$work/missing.errors" ]
}
await_more() { eventually has_lines "$1" $(($(wc -l <"$work/$1") + 200)); } # FILE
written() { sed -n "s/^$1 //p" "$work/written"; }                           # TOPIC
at_source() { peers=$source "$@"; }
is_compacted() { [ "$(at_source read_topic profiles committed | wc -l)" -lt "$1" ]; } # RECORDS WRITTEN BEFORE
has_counts() { [ "$(read_topic exact-counts committed | wc -l)" -ge "$1" ]; }         # COUNT
is_in_sync() { # on both sides
    kcat -b "$source" -L >"$work/listed" 2>&1 && kcat -b "$peers" -L >>"$work/listed" 2>&1 &&
        ! grep 'isrs:' "$work/listed" | grep -vE 'isrs: [0-9],[0-9],[0-9]$' >/dev/null
}
mirror() { "$@" >"$work/mirror.errors" 2>&1 || die "failed: ${*:2}"; } # COMMAND...
said() { grep -qE "$1" "$work/mirror.errors" || die "the command does not say '$1'"; }

install python
install streams
KAFKA_PORT=$("$kafka" free-port)
export KAFKA_PORT KAFKA_NODES=$work/kafka KAFKA_HEAP=384m KAFKA_PEER_CONF=$work/kafka.conf
printf '%s\n' offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3 min.insync.replicas=2 \
    log.cleaner.backoff.ms=500 log.cleaner.dedupe.buffer.size=4194304 >"$KAFKA_PEER_CONF"
source=$("$kafka" start 3) || { "$kafka" stop && die "Kafka does not start"; }
for k in 1 2 3; do started[10 + k]=$("$kafka" pid $k); done
eventually "${load[@]}" "$source" create 2>>"$work/create.errors"
start_cluster offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3
touch "$work/written" "$work/java" "$work/librdkafka"
start_load "$source" kafka
start_consumers "$source" state1 -Dreplace.threads=true
await_more java
await_more librdkafka
eventually at_source has_counts 1
eventually is_compacted $(($(written profiles | wc -l) / 2))

pattern='orders|payments|profiles|exact-.*'
mirror "$stele" mirror create old --from "$source" --topics "$pattern" --dry-run
said changelog
mirror "$stele" mirror create old --from "$source" --topics "$pattern"
for k in 1 2 3; do
    await_more written
    kill -KILL "${started[10 + k]}"
    end $k KILL
    await_more written
    begin_with $k --node $k "${cluster_options[@]}"
    ready $k
    "$kafka" restart $k
    started[10 + k]=$("$kafka" pid $k)
    eventually is_in_sync
    echo "broker $k and node $k were killed"
done
mirror "$stele" mirror status old
said copying
mirror "$stele" mirror verify old

# The consumers stop first, so that they have to continue in the middle of the copy.
stop_consumers
await_more written
stop $LOAD 0
eventually at_source is_stable exact-counts
eventually "$stele" mirror promote old --dry-run >"$work/mirror.errors" 2>&1
mirror "$stele" mirror verify old
mirror "$stele" mirror promote old --yes
said 'payments/[01]: producer'
echo "promoted after $(wc -l <"$work/written") records;" \
    "the groups had read $(wc -l <"$work/java") and $(wc -l <"$work/librdkafka")"

start_load "$peers" stele
start_consumers "$peers" state2
await_more written
stop $LOAD 0
{ written orders && written payments; } | cut -d: -f2 | sort >"$work/expected"
for group in java librdkafka; do eventually has_all $group; done
eventually has_counts "$(written exact-words | wc -l)"
stop_consumers

for group in java librdkafka; do
    sort "$work/$group" | diff "$work/expected" - >"$work/diff.errors" || die "the $group group lost or repeated records"
done
count_words() { cut -d: -f2 | awk '{print $1, ++count[$1]}' | sort; }
read_topic exact-counts committed -f '%k %s\n' | sort | diff <(written exact-words | count_words) - >"$work/diff.errors" ||
    die "the Streams job lost or repeated records"
last_values() { awk -F: '{last[$1] = $2} END {for (key in last) if (last[key] != "") print key, last[key]}' | sort; }
read_topic profiles committed -f '%k:%s\n' | last_values | diff <(written profiles | last_values) - >"$work/diff.errors" ||
    die "the compacted topic has wrong values"

mirror "$stele" mirror verify old
echo late | kcat -b "$source" -P -t orders
! "$stele" mirror verify old >"$work/mirror.errors" 2>&1 || die "verify misses a record that the source got after the promotion"
mirror "$stele" mirror delete old

# The manual's way back keeps records that a pipe of lines would change.
"$stele" topic create back -p 1 >/dev/null
printf '%s\n' '{"key":"order:17","value":"a\nb","headers":{"h":"1"}}' '{"value":"no key"}' '{"key":"deleted","value":null}' \
    '{"key":"","value":""}' '{"key":"binary","value_base64":"/wA="}' | "$stele" produce back --input json
sed -n '/^# python3 way_back.py/,/^check(/p' "$root/docs/migrate-reference.md" |
    "${load[0]}" - "$peers" "$source" back 0 0
dump() { kcat -b "$1" -C -t back -e -q -f '%K %k %S %s %h %T\n'; } # SERVERS
cmp <(dump "$peers") <(dump "$source") || die "the way back has changed records"
echo "$(wc -l <"$work/expected") records for each group and $(written exact-words | wc -l) counts, each once"
stop_cluster
