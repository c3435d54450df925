#!/usr/bin/env bash
# Time of the stele commands and of a restart, for one topic with many partitions. See docs/dev/benchmarks.md.
#
#   partitions.sh [--dir DIR] [PARTITIONS]...
#
#   --dir DIR     where the data is stored, on the file system to be measured (default: here)
#   PARTITIONS    the topic sizes to measure (1000 10000)
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/node_lib.sh"
# shellcheck disable=SC2154 # node_lib.sh sets these
stele=$bin/stele
records=100000 dir=. counts=()
rows=(create produce consume "consume --group" describe offsets stop start)
declare -A figures

while [ $# -gt 0 ]; do
    case $1 in
        --dir) dir=$2; shift ;;
        [1-9]*) counts+=("$1") ;;
        *) sed -n '2,${/^#/!q; s/^# \{0,1\}//; p}' "${BASH_SOURCE[0]}"; exit 2 ;;
    esac
    shift
done
[ ${#counts[@]} -gt 0 ] || counts=(1000 10000)
node_begin "$dir"
# shellcheck disable=SC2154
input=$work/input output=$work/output
seq "$records" | sed 's/.*/&:&/' >"$input"

# timed ROW COMMAND...: notes the elapsed milliseconds, and the CPU milliseconds of the command and of the node.
timed() {
    local row=$1 node_before TIMEFORMAT='%3R %3U %3S' elapsed user system
    shift
    node_before=$(node_cpu)
    { time "$@" >"$output" 2>&3; } 3>&2 2>"$output.time" || die "$row failed with $count partitions"
    read -r elapsed user system <"$output.time"
    figures[$count.$row]=$(calc "$elapsed * 1000" %.0f)/$(calc "($user + $system) * 1000" %.0f)
    figures[$count.$row]+=/$(calc "($(node_cpu) - $node_before) * 1000" %.0f)
}
expect_all_records() { [ "$(wc -l <"$output")" -eq "$records" ] || die "records are missing with $count partitions"; }

for count in "${counts[@]}"; do
    node_fresh
    node_start offsets.topic.num.partitions=1
    timed create "$stele" topic create bench -p "$count"
    timed produce "$stele" produce bench -K : <"$input"
    timed consume "$stele" consume bench --to end
    expect_all_records
    timed "consume --group" "$stele" consume bench --group bench --to end
    expect_all_records
    timed describe "$stele" topic describe bench
    timed offsets "$stele" topic offsets bench
    node_stop
    node_start
    # shellcheck disable=SC2154
    figures[$count.stop]=${stop_ms%.*}/-/- figures[$count.start]=${start_ms%.*}/-/$(calc "$(node_cpu) * 1000" %.0f)
    node_stop
done

machine
echo "$records keyed records; milliseconds elapsed / of the command's CPU / of the node's CPU"
printf '\n%-16s' partitions
printf ' %20s' "${counts[@]}"
for row in "${rows[@]}"; do
    printf '\n%-16s' "$row"
    for count in "${counts[@]}"; do printf ' %20s' "${figures[$count.$row]}"; done
done
echo
