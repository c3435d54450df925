#!/usr/bin/env bash
# How fast a queue's good jobs run while one job in 1,000 always fails. Exits with 1 below 0.9 of their usual speed.
#   [STELE_BIN=DIRECTORY] retries.sh [JOBS [ROUNDS]]
set -euo pipefail
# shellcheck source=bench/node_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/node_lib.sh"
jobs=${1:-20000} rounds=${2:-3}
node_begin "${TMPDIR:-/tmp}"
node_start offsets.topic.num.partitions=1

measure() { # good|bad ROUND: the first word is the value of each thousandth job
    local name=$1$2 good from
    awk -v jobs="$jobs" -v rare="$1" 'BEGIN {for (i = 0; i < jobs; i++) print i % 1000 ? "good" : rare}' >"$work/jobs"
    good=$(grep -c good "$work/jobs")
    "$bin/stele" topic create "$name" -p 1 >/dev/null
    "$bin/stele" produce "$name" <"$work/jobs"
    "$bin/stele" group reset-offsets "$name" "$name" --to earliest --create --share >/dev/null
    mkfifo "$work/$name"
    exec 8<>"$work/$name"
    from=$EPOCHREALTIME
    for _ in 1 2; do
        "$bin/stele" consume "$name" --share-group "$name" --exec 'grep good' >&8 2>>"$work/workers.log" &
        helper_pids+=($!)
    done
    timeout 600 head -n "$good" <&8 >/dev/null || die "the good jobs did not end within 10 minutes"
    note "$1" "$(calc "1000 * $good / $(ms_since "$from")")"
    end_helpers
}

for round in $(seq "$rounds"); do
    kinds=(good bad)
    measure "${kinds[round % 2]}" "$round"
    measure "${kinds[1 - round % 2]}" "$round"
done
ratio=$(calc "$(median bad) / $(median good)")
machine
echo "good jobs/s: $(cell good %.0f) if none fails, $(cell bad %.0f) if one in 1,000 fails; ratio $ratio"
awk "BEGIN {exit $ratio < 0.9}"
