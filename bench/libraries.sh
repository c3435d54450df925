#!/usr/bin/env bash
# Compares two builds of libstele in alternating rounds, and then four threads on one producer of the second with
# librdkafka. One program loads either library, and one node of the second build serves all. Run it on an idle machine.
#   libraries.sh FIRST [SECOND [ROUNDS]]     directories with lib/libstele.so; default: build/release, 9
# Nine rounds take about three minutes. SCALE=10 sends a tenth of the records.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
builds=("${1:?usage: libraries.sh FIRST [SECOND [ROUNDS]]}" "${2:-$root/build/release}")
rounds=${3:-9} scale=${SCALE:-1}
STELE_BIN=${STELE_BIN:-${builds[1]}/bin}
# shellcheck source=bench/node_lib.sh
. "$root/bench/node_lib.sh"
for build in "${builds[@]}"; do [ -f "$build/lib/libstele.so" ] || die "$build has no lib/libstele.so; run make build"; done
pkg-config --exists rdkafka libnats || die "librdkafka or libnats is missing; see tools/deps.sh"
node_begin "$root/build"
cc -O2 -D_GNU_SOURCE -I"$root" "$root"/bench/bench_load*.c -o "$work/load" -L"${builds[0]}/lib" -lstele -lrdkafka -lnats -pthread

rows=()
keep() { # ROW VALUE
    [[ " ${rows[*]} " == *" $1 "* ]] || rows+=("$1")
    note "$1.$side" "$2"
}
result() { field "$1" <"$work/result"; }
load() { LD_LIBRARY_PATH=$library "$work/load" "$1" "$STELE_BOOTSTRAP" "${@:2}" <<<go >"$work/result"; }
# measure ROW BACKEND TOPIC COMMAND PARTITIONS RECORDS [ARGUMENT]...
measure() {
    [ "$4" != produce ] || load stele "$3" create --partitions="$5"
    load "$2" "$3" "$4" --partitions="$5" --records=$(($6 / scale)) "${@:7}"
    if [ -n "$(result p50_ms)" ]; then
        keep "$1:_median_latency,_us" "$(calc "$(result p50_ms) * 1000")"
        keep "$1:_p99_latency,_us" "$(calc "$(result p99_ms) * 1000")"
    else
        keep "$1:_records_per_s" "$(calc "$(result records) / $(result seconds)")"
    fi
    keep "$1:_client_CPU_ns_per_record" "$(calc "$(result client_cpu) * 1e9 / $(result records)")"
}

one_thread() {
    library=${builds[side]}/lib
    measure Produce_100_B stele small produce 3 4000000 --size=100 --window=50000
    measure Consume_100_B stele small consume 3 4000000
    measure Produce_1_KiB stele large produce 3 600000 --size=1024 --window=10000 batch.size=262144
    measure Consume_1_KiB stele large consume 3 600000
    measure Produce_with_zstd stele zstd produce 3 1000000 --size=100 --window=50000 compression.type=zstd
    measure One_record_at_a_time stele single produce 1 15000 --size=100 linger.ms=0
    measure 1,000_records_per_s stele paced produce 1 1500 --size=100 --rate=1000 --window=1000 linger.ms=0
}
four_threads() {
    local backends=(kafka stele)
    library=${builds[1]}/lib
    measure Four_threads,_100_B "${backends[side]}" shared produce 4 2000000 --threads=4 --size=100 --window=50000 \
        enable.idempotence=true linger.ms=5 batch.size=262144
}

range() { sort -n "$work/figure.$1" | awk 'NR == 1 {low = $1} END {printf "%.0f-%.0f", low, $1}'; }
compare() { # WORKLOAD FIRST_TITLE SECOND_TITLE
    rows=()
    for ((round = 0; round < rounds; round++)); do
        for side in $((round % 2)) $((1 - round % 2)); do
            node_fresh
            node_start log.level=WARN
            "$1"
            node_stop KILL
            rm -r "$data"
        done
    done
    printf '\n| Median (range) of %s rounds | %s | %s | Ratio |\n|---|---:|---:|---:|\n' "$rounds" "$2" "$3"
    for row in "${rows[@]}"; do
        echo "| ${row//_/ } | $(cell "$row.0" %.0f) ($(range "$row.0")) | $(cell "$row.1" %.0f) ($(range "$row.1")) |" \
            "$(calc "$(median "$row.1") / $(median "$row.0")" %.2f) |"
    done
}

machine
compare one_thread "${builds[0]#"$root"/}" "${builds[1]#"$root"/}"
compare four_threads librdkafka "${builds[1]#"$root"/}"
