#!/usr/bin/env bash
# Kafka's TransactionalMessageCopier aborts at random while each node is killed and the copiers are killed twice. Its
# output has to equal its input. Version 4.4.0 uses the second transaction protocol, and 2.8.2 the first.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

copiers=(assigned group old-group) # each is also the output topic, the group and the transactional id
records=30000                      # enough for the small transactions to outlast the faults

start_copier() { # INDEX RECORDS_PER_TRANSACTION
    local copier=${copiers[$1]} path="$KAFKA_PEER/libs/*" mode=(--input-topic three --group-mode --use-group-metadata)
    [ "$copier" != assigned ] || mode=(--input-topic one)
    [ "$copier" != old-group ] || path="$clients/tools-2.8.2/libs/*:$clients/java-2.8.2/libs/*:$path"
    : >"$work/$copier.progress"
    java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile="$KAFKA_PEER/log4j2.properties" \
        -cp "$path" org.apache.kafka.tools.TransactionalMessageCopier --broker-list "$peers" "${mode[@]}" \
        --input-partition 0 --output-topic "$copier" --consumer-group "$copier" --transactional-id "$copier" \
        --transaction-size "$2" --transaction-timeout 20000 --enable-random-aborts \
        >>"$work/$copier.progress" 2>>"$work/$copier.errors" &
    started[$1]=$!
}
copied() { # INDEX
    awk -F '"totalProcessed":' 'NF > 1 && $2 + 0 > most {most = $2 + 0} END {print most + 0}' "$work/${copiers[$1]}.progress"
}
has_copied() { # INDEX RECORDS
    kill -0 "${started[$1]}" 2>/dev/null || die "the copier '${copiers[$1]}' ended"
    [ "$(copied "$1")" -ge "$2" ]
}
await_commits() { for i in "${!copiers[@]}"; do eventually has_copied "$i" $(($(copied "$i") + 20)); done; }
is_replicated() { kcat -b "$peers" -L 2>/dev/null | awk '/isrs:/ {n++; if (!/isrs: .,.,.$/) bad = 1} END {exit bad || !n}'; }
has_ended() { ! kill -0 "$1" 2>/dev/null; }
by_partition() { read_topic "$1" committed -f '%p %s\n' | sort -s -k1,1; }

install java-2.8.2
install tools-2.8.2
start_cluster offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3
for topic in one:1 assigned:1 three:3 group:3 old-group:3; do "$stele" topic create "${topic%:*}" -p "${topic#*:}" -r 3; done
for topic in one three; do seq $records | sed 's/.*/&:&/' | "$stele" produce $topic -K :; done

for victims in "1 2" 3; do
    for i in "${!copiers[@]}"; do start_copier "$i" 2; done
    await_commits
    for k in $victims; do
        eventually is_replicated
        end "$k" KILL
        await_commits
        begin_with "$k" --node "$k" "${cluster_options[@]}"
        ready "$k"
    done
    await_commits
    for i in "${!copiers[@]}"; do kill_started "$i"; done
done

for i in "${!copiers[@]}"; do start_copier "$i" 1000; done
for i in "${!copiers[@]}"; do
    copier=${copiers[i]} input=three
    [ "$copier" != assigned ] || input=one
    eventually has_ended "${started[i]}"
    wait "${started[i]}" || die "the copier '$copier' failed"
    unset "started[$i]"
    eventually is_stable "$copier"
    by_partition "$copier" >"$work/output"
    by_partition $input | diff - "$work/output" >"$work/diff.errors" || die "the output of '$copier' differs from its input"
    has_aborted_records "$copier" || die "'$copier' aborted nothing"
    [ "$(wc -l <"$work/output")" = $records ] || die "the input is incomplete"
    echo "$copier: $records records, each once and in order"
done
stop_cluster
