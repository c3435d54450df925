#!/usr/bin/env bash
# Every client reads every shape of log (shapes_lib.sh): from three nodes, from a directory that release 0.4.0
# cleaned, from one that 0.5.0 promoted, and from a mirror of that.
# It has to get each record once, and then a record that is appended while it waits at the end.
# Clients read with read_committed where they have that.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
# shellcheck source=cluster-tests/compat/shapes_lib.sh
. "$here/shapes_lib.sh"

readers=(java java-{2.1.1,2.8.2,3.9.1} franz-go sarama sarama-newest sarama-1.1 kafka-go kafkajs confluent-kafka
    kafka-python kafka-python-debian aiokafka)
[ -z "${TESTS:-}" ] || read -r -a readers <<<"$TESTS"

# KafkaJS has no codec but gzip. It also takes only one entry of the aborted list for each record, so it may deliver an
# aborted record if a fetch starts inside two aborted transactions.
topics_of() { # READER
    local with_gzip=("${shapes[@]/all-codecs/}")
    if [ "$1" = kafkajs ]; then echo "${with_gzip[@]/transactions-trimmed/}"; else echo "${shapes[@]}"; fi
}

# Prints a line of TOPIC OFFSET KEY VALUE for each record, until it is killed.
run_reader() { # READER SERVERS TOPIC...
    local java=(java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1) python=$clients/python/bin/python
    case $1 in
    java) exec "${java[@]}" -cp "$KAFKA_PEER/libs/*" "$here/Reader.java" "${@:2}" ;;
    java-*) exec "${java[@]}" -cp "$clients/$1/libs/*" "$here/Reader.java" "${@:2}" ;;
    franz-go | sarama* | kafka-go) exec "$clients/go-readers/go_readers" "$@" ;;
    kafkajs) NODE_PATH=$clients/kafkajs/node_modules exec node "$here/kafkajs_reader.js" "${@:2}" ;;
    kafka-python-debian)
        PYTHONPATH=$clients/kafka-python/usr/lib/python3/dist-packages exec /usr/bin/python3 -u \
            "$here/python_readers.py" kafka-python "${@:2}"
        ;;
    *) exec "$python" -u "$here/python_readers.py" "$@" ;;
    esac
}

wanted_by() { awk -v topics=" $(topics_of "$1") " 'index(topics, " " $1 " ")' "$work/expected" | sort -s -k1,1; }
read_by() { # READER
    case $1 in
    kafka-go | kafka-python-debian) # neither filters aborted records or markers, whose key starts with a zero byte
        grep -avP '^transactions\S* \d+ (\x00|\S+ aborted$)' "$work/$1.records" || true ;;
    *) cat "$work/$1.records" ;;
    esac
}
has_read_enough() { # READER PID
    kill -0 "$2" 2>/dev/null || die "$1 ended"
    [ "$(read_by "$1" | wc -l)" -ge "$(wanted_by "$1" | wc -l)" ]
}
check_readers() {
    local i
    for i in "${!readers[@]}"; do
        eventually has_read_enough "${readers[i]}" "${started[i]}"
        diff <(wanted_by "${readers[i]}") <(read_by "${readers[i]}" | sort -s -k1,1) >"$work/diff.errors" ||
            die "${readers[i]} read other records"
    done
}

read_shapes() { # WHAT
    local reader topic
    is_cleaned || die "stele consume read other records"
    for topic in "${shapes[@]}"; do
        timeout 60 kcat -b "$STELE_BOOTSTRAP" -C -t "$topic" -eq -X fetch.wait.max.ms=50 -f '%t %o %k %s\n' ||
            die "kcat did not reach the end of $topic"
    done >"$work/kcat.records"
    diff "$work/expected" "$work/kcat.records" >"$work/diff.errors" || die "kcat read other records"

    for reader in "${readers[@]}"; do
        : >"$work/$reader.records"
        # shellcheck disable=SC2046 # a word for each topic
        run_reader "$reader" "$STELE_BOOTSTRAP" $(topics_of "$reader") >>"$work/$reader.records" 2>"$work/$reader.errors" &
        started+=($!)
    done
    check_readers
    for topic in "${shapes[@]}"; do append "$topic" new; done
    check_readers
    kill "${started[@]}"
    wait "${started[@]}" 2>/dev/null || true
    started=()
    echo "$1: $((${#readers[@]} + 2)) clients read ${#shapes[@]} shapes of log, $(wc -l <"$work/expected") records"
}

install python
for reader in "${readers[@]}"; do
    case $reader in
    java | confluent-kafka | kafka-python | aiokafka) ;;
    java-* | kafkajs) install "$reader" ;;
    franz-go | sarama* | kafka-go) install go-readers ;;
    kafka-python-debian) install kafka-python ;;
    *) die "there is no reader '$reader'" ;;
    esac
done

is_replicated() { kcat -b "$peers" -L -t leader-changes 2>/dev/null | grep -E 'isrs: .,.,.$' >/dev/null; }
restart_nodes() {
    local k
    for k in 1 2 3; do
        end $k TERM
        begin_with $k --node $k "${cluster_options[@]}"
        ready $k
        eventually is_replicated
    done
}
start_cluster log.cleaner.backoff.ms=200 offsets.topic.num.partitions=1 transaction.state.log.num.partitions=3
write_shapes restart_nodes
old_shapes=("${shapes[@]}")
write_transactional_shapes
write_promoted_shapes
grep -qx 'promoted 3 d value' "$work/expected" || die "the promotion has taken an offset"
read_shapes "three nodes"
stop_cluster

shapes=("${old_shapes[@]}")
zstd -dc "$here/cleaned-0.4.tar.zst" | tar -C "$work" -x
start_alone log.cleaner.enable=false
read_shapes "cleaned by 0.4.0"
end 1 TERM

shapes=("${promoted_shapes[@]}")
unpack_promoted() { rm -r "$work/alone" && zstd -dc "$here/promoted-0.5.tar.zst" | tar -C "$work" -x; }
unpack_promoted
start_alone log.cleaner.enable=false
read_shapes "promoted by 0.5.0"
end 1 TERM

unpack_promoted
start_alone log.cleaner.enable=false
start_beside copy
source=$STELE_BOOTSTRAP
STELE_BOOTSTRAP=$beside
promote_from "$source"
read_shapes "mirrored from logs that 0.5.0 promoted"
end 4 TERM
end 1 TERM
