# shellcheck shell=bash
# Writes a topic of one partition for each shape of log, and computes what a consumer has to get. Sourced after
# compat_lib.sh. Each `stele produce` is a new idempotent producer, whose last batch the cleaner keeps even when empty.
# shellcheck disable=SC2154 # stele and work are set by cluster_lib.sh

shapes=(compacted short-lived-producers trimmed trimmed-and-compacted leader-changes gzip-and-none all-codecs
    ends-removed all-removed)
consumer_options=()

put() { # TOPIC CODEC KEY[:]... (with the colon, a tombstone)
    local key
    for key in "${@:3}"; do
        if [[ $key == *: ]]; then echo "$key"; else printf '%s:%0100d\n' "$key" $RANDOM; fi
    done | tee -a "$work/sent/$1" | "$stele" produce "$1" -K : -Z -z "$2" "${producer_options[@]}" >/dev/null
}

# The first and the last records of each batch are superseded, and some batches lose all records.
put_codecs() { # TOPIC CODEC...
    local codec round
    for round in 1 2 3; do
        for codec in "${@:2}"; do
            put "$1" "$codec" a b "$codec$round"-{1..9} c d
            [ $round != 2 ] || put "$1" "$codec" a b c d
        done
    done
}

trim() { # TOPIC OFFSET
    "$stele" topic trim "$1/0" --before "$2" >/dev/null
    echo "$2" >"$work/sent/$1.start"
}

# Lines of TOPIC OFFSET KEY VALUE: the last record of each key, without tombstones.
expected_records() {
    local topic
    for topic in "${shapes[@]}"; do
        awk -F : -v topic="$topic" -v start="$(cat "$work/sent/$topic.start" 2>/dev/null || echo 0)" '
            { key[NR] = $1; value[NR] = $2; last[$1] = NR }
            END { for (n = start + 1; n <= NR; n++) if (last[key[n]] == n && value[n] != "") print topic, n - 1, key[n], value[n] }
        ' "$work/sent/$topic"
    done
}

consume_natively() { # TOPIC...
    local topic
    for topic; do "$stele" consume "$topic" --from beginning --to end "${consumer_options[@]}" -f "$topic %o %k %s\n"; done
}
is_cleaned() { [ "$(consume_natively "${shapes[@]}")" = "$(cat "$work/expected")" ]; }

create_compacted() { # TOPIC
    "$stele" topic create "$1" -p 1 -c cleanup.policy=compact,delete -c retention.ms=-1 -c segment.ms=1000 \
        -c segment.bytes=4096 -c min.cleanable.dirty.ratio=0 -c delete.retention.ms=0 >/dev/null
}

# Ends when the cleaner is done, and leaves the records in $work/expected.
write_shapes() { # COMMAND that gives every partition a new leader epoch
    local topic n producer_options=()
    mkdir "$work/sent"
    for topic in "${shapes[@]}"; do create_compacted "$topic"; done
    for n in {1..40}; do
        if ((n % 7 == 1)); then put short-lived-producers none "cold$n"; else put short-lived-producers none hot; fi
    done
    put trimmed gzip first{1..20}
    put trimmed none second{1..20}
    trim trimmed 7
    put trimmed-and-compacted gzip gone{1..3} hot{1..10}
    for n in 1 2 3; do put trimmed-and-compacted gzip "cold$n" hot{1..10}; done
    trim trimmed-and-compacted 6
    put_codecs gzip-and-none gzip none
    put_codecs all-codecs none gzip snappy lz4 zstd
    put ends-removed gzip cold{1..3} a b
    for n in a b a: b:; do put ends-removed none $n; done
    for n in a a a:; do put all-removed none $n; done

    # From here on, only the bounds of segments and leader epochs stay as empty batches.
    producer_options=(-X enable.idempotence=false)
    for n in {1..60}; do
        if ((n % 9 == 1)); then put compacted none "cold$n"-{1..20}; else put compacted none hot{1..20}; fi
    done
    put leader-changes none cold
    for n in 1 2 3; do
        ((n == 1)) || "$@"
        for topic in a b a b; do put leader-changes none $topic; done
    done
    expected_records >"$work/expected"
    eventually is_cleaned
}

# Adds the shapes that have markers and aborted batches, and ends when the cleaner is done.
write_transactional_shapes() {
    local added=(transactions transactions-trimmed transactions-compacted transactions-all-aborted) topic
    "$stele" topic create transactions -p 1 >/dev/null
    "$stele" topic create transactions-trimmed -p 1 -c segment.bytes=4096 >/dev/null # fetches start inside transactions
    for topic in "${added[@]:2}"; do create_compacted "$topic"; done
    "$clients/python/bin/python" "$here/write_transactions.py" "$peers" >>"$work/expected" || die "cannot write transactions"
    shapes+=("${added[@]}")
    consumer_options=(-X isolation.level=read_committed)
    eventually is_cleaned
    eventually has_lost_aborted_records transactions-all-aborted
}
has_lost_aborted_records() { [ -z "$(read_topic "$1" uncommitted)" ]; }

# A single node beside the others. Its address is left in $beside.
start_beside() { # DIRECTORY
    rm -f "$work/out4"
    "$bin/steled" --data "$work/$1" --listen 127.0.0.1:0 >"$work/out4" 2>>"$work/log4" &
    nodes[4]=$!
    eventually grep -qs ready "$work/out4"
    read -r _ beside _ <"$work/out4"
}

append() { # TOPIC KEY
    echo "$2:value" | "$stele" produce "$1" -K : --report "$work/report" >/dev/null
    echo "$1 $(awk 'END { print $NF }' "$work/report") $2 value" >>"$work/expected"
    rm "$work/report"
}

promote_from() { # SOURCE
    "$stele" mirror create old --from "$1" --topics 'promoted.*' >/dev/null
    eventually "$stele" mirror promote old --yes >/dev/null 2>&1
}

# Adds topics that were mirrored and promoted: with no record, with none after the promotion, and with some on both sides.
promoted_shapes=(promoted-empty promoted-idle promoted)
write_promoted_shapes() {
    local topic key
    start_beside source
    for topic in "${promoted_shapes[@]}"; do
        "$stele" -b "$beside" topic create "$topic" -p 1 -c retention.ms=-1 >/dev/null
        [ "$topic" = promoted-empty ] || for key in a b c; do STELE_BOOTSTRAP=$beside append "$topic" $key; done
    done
    promote_from "$beside"
    end 4 TERM
    for key in d e; do append promoted $key; done
    shapes+=("${promoted_shapes[@]}")
}

# A single node, whose directory opens at any address.
start_alone() { # SETTING
    rm -f "$work/out1"
    "$bin/steled" --data "$work/alone" --listen "127.0.0.1:${ports[0]}" --set "$1" >"$work/out1" 2>>"$work/log1" &
    # shellcheck disable=SC2034 # for cluster_lib.sh
    nodes[1]=$!
    export STELE_BOOTSTRAP=127.0.0.1:${ports[0]}
    eventually grep -qs ready "$work/out1"
}
