#!/usr/bin/env bash
# A leader's files are removed, shortened or rolled back, while it is stopped and while it runs. No record is lost.
#   test_file_loss.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_file_loss
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
# shellcheck source=cluster-tests/process/pause_lib.sh
. "$root/cluster-tests/process/pause_lib.sh"
export STELE_BOOTSTRAP=$peers
losses=(directory first-segment middle-segment half-segment older-copy)

start_all() {
    for k in 1 2 3; do begin "$k"; done
    for k in 1 2 3; do ready "$k"; done
}

# Node 1 stops last, so it is the first choice for leader after the start.
stop_all() { for k in 3 2 1; do end "$k" TERM; done; }

await() { # DESCRIPTION COMMAND...
    local deadline=$((SECONDS + 60))
    until "${@:2}"; do [ $SECONDS -lt $deadline ] || die "timed out: $1"; done
}

produce() { # TOPIC FIRST LAST: in batches of 500 records
    for first in $(seq "$2" 500 "$3"); do
        seq "$first" $((first + 499)) | "$stele" produce "$1" >/dev/null 2>>"$work/produce.errors" || die "$1: produce"
    done
}

create() { # TOPIC REPLICAS: with 3,000 records in several segments, and a copy of the first 1,000
    "$stele" topic create "$1" --config segment.bytes=10000 --config min.insync.replicas=2 >/dev/null
    "$stele" partition reassign --wait "$1/0=$2" >/dev/null
    "$stele" partition elect "$1/0" >/dev/null
    produce "$1" 1 1000
    while_paused "${nodes[1]}" cp -a "$work/data1/$1-0" "$work/copy-$1"
    produce "$1" 1001 3000
}

lose() { # TOPIC LOSS
    local dir=$work/data1/$1-0
    local segments=("$dir"/*.log)
    [ ${#segments[@]} -ge 4 ] || die "$1 has too few segments"
    case $2 in
    directory) mv "$dir" "$work/old-$1" && rm -r "$work/old-$1" ;;
    first-segment) rm "${segments[0]%.log}".* ;;
    middle-segment) rm "${segments[2]%.log}".* ;;
    half-segment) truncate -s $(($(stat -c %s "${segments[2]}") / 2)) "${segments[2]}" ;;
    older-copy) mv "$dir" "$work/old-$1" && cp -aT "$work/copy-$1" "$dir" ;;
    esac
}

is_refilled() { cmp -s <(cat "$work/data1/$1-0"/*.log 2>&1) <(cat "$work/data2/$1-0"/*.log); }

expect_records() { # TOPIC COUNT
    "$stele" consume "$1" --from beginning --to end 2>"$work/consume.errors" | cmp - <(seq "$2") ||
        die "$1 does not hold records 1 to $2"
}

expect_recovery() { # TOPIC
    produce "$1" 3001 4000
    expect_records "$1" 4000
    await "node 1 refills $1" is_refilled "$1"
    await "node 1 says why $1 left the ISR" grep -q "$1-0: this replica is incomplete" "$work/log1"
}

start_all
for loss in "${losses[@]}"; do create "stopped-$loss" 1,2,3; done
create single 1
stop_all
cp -a "$work/data1/single-0" "$work/backup"
for loss in "${losses[@]}"; do lose "stopped-$loss" "$loss"; done
lose single middle-segment
start_all
for loss in "${losses[@]}"; do expect_recovery "stopped-$loss"; done

for loss in "${losses[@]}"; do
    create "running-$loss" 1,2,3
    while_paused "${nodes[1]}" lose "running-$loss" "$loss"
    expect_recovery "running-$loss"
done

# Without another replica, the consumer names the range, and a backup brings it back.
mapfile -t bases < <(basename -s .log "$work/backup"/*.log)
range="$((10#${bases[2]})) to $((10#${bases[3]} - 1))"
if "$stele" consume single --from beginning --to end >/dev/null 2>"$work/consume.errors"; then
    die "the consumer skipped a missing segment"
fi
grep -q "$range" "$work/consume.errors" || die "the error does not name offsets $range"
end 1 TERM
cp -a "$work/backup/${bases[2]}.log" "$work/data1/single-0/"
begin 1
ready 1
expect_records single 3000
stop_all
for k in 1 2 3; do "$stele" dump --verify "$work/data$k" >"$work/verify.errors" || die "node $k does not verify"; done
echo "file loss: ${#losses[@]} kinds on a stopped and on a running leader, and one on a single replica"
