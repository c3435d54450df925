#!/usr/bin/env bash
# Compares two builds of steled and stele in alternating rounds, on one node. Run it on an idle machine.
#   builds.sh [FIRST SECOND [ROUNDS]]     directories of the programs; default: those of make build and make dist, 5
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
builds=("${1:-$root/build/bin}" "${2:-$root/build/static/$(dpkg --print-architecture)/stele/bin}")
rounds=${3:-5}
STELE_BIN=${builds[0]}
# shellcheck source=bench/node_lib.sh
. "$root/bench/node_lib.sh"
for bin in "${builds[@]}"; do [ -x "$bin/steled" ] || die "$bin has no steled; run: make build dist"; done
node_begin "$root/build"

rows=()
keep() { # ROW VALUE
    [[ " ${rows[*]} " == *" $1 "* ]] || rows+=("$1")
    note "$1.$side" "$2"
}
# measure ROW ARGUMENT...: runs stele bench.
measure() {
    local before
    before=$(node_cpu)
    "$bin/stele" bench "${@:2}" -o json >"$work/result"
    keep "$1:_records_per_s" "$(field records_a_second <"$work/result")"
    keep "$1:_node_CPU_ns_per_record" "$(calc "($(node_cpu) - $before) * 1e9 / $(field records <"$work/result")")"
}

for ((round = 0; round < rounds; round++)); do
    for side in $((round % 2)) $((1 - round % 2)); do
        bin=${builds[side]}
        node_fresh
        node_start log.level=WARN
        keep Start,_ms "$start_ms"
        keep Idle_memory,_MiB "$(node_rss_mib)"
        measure Produce_1_KiB produce large --partitions 3 --records 600000 --batch 262144
        measure Consume_1_KiB consume large
        measure Produce_100_B produce small --partitions 3 --size 100 --records 2000000
        measure Produce_with_zstd produce zstd --partitions 3 --compression zstd --records 200000
        measure One_record_a_batch produce single --partitions 1 --batch 1 --linger 0 --records 20000
        node_stop KILL
        rm -r "$data"
    done
done

range() { sort -n "$work/figure.$1" | awk 'NR == 1 {low = $1} END {printf "%.0f-%.0f", low, $1}'; }
machine
echo "| Median (range) of $rounds rounds | ${builds[0]#"$root"/} | ${builds[1]#"$root"/} | Ratio |"
echo '|---|---:|---:|---:|'
for row in "${rows[@]}"; do
    echo "| ${row//_/ } | $(cell "$row.0" %.1f) ($(range "$row.0")) | $(cell "$row.1" %.1f) ($(range "$row.1")) |" \
        "$(calc "$(median "$row.1") / $(median "$row.0")" %.2f) |"
done
