#!/usr/bin/env bash
# Prints the table of every measurement that there is (docs/dev/benchmarks.md explains the rows); `make bench` builds first.
# Its arguments go to the programs: --rounds N, --dir DIR (where the files are written; default: here).
set -euo pipefail
bin=$(cd "$(dirname "${BASH_SOURCE[0]}")/../build/release/bin" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The demo's file: a line a package, its name in front.
apt-cache dumpavail >"$work/avail" 2>/dev/null || true
awk 'BEGIN {RS = ""; FS = "\n"} {name = $1; sub(/^Package: /, "", name); gsub(/\n/, "\037"); print name "\t" $0}' "$work/avail" >"$work/in"
input=()
[ "$(stat -c %s "$work/in")" -lt 1000000 ] || input=(--input "$work/in")

echo "$(date -u +%F), $(nproc) CPUs: $(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | sed -n 1p), $(awk '/MemTotal/ {printf "%.0f GiB", $2 / 1048576}' /proc/meminfo), Linux $(uname -r | cut -d. -f1,2), load $(cut -d' ' -f1 /proc/loadavg)"
for topic in append flush read fetch recovery; do
    "$bin/bench_$topic" "$@"
done
"$bin/bench_codecs" "$@" "${input[@]}"
"$bin/bench_clean" "$@"
"$bin/bench_timers"
