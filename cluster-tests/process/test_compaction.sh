#!/usr/bin/env bash
# Three nodes compact a topic. A stopped replica holds the tombstones back, and a wiped one fills from the compacted log.
#   test_compaction.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_compaction
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
export STELE_BOOTSTRAP=$peers

start() { begin_with "$1" --node "$1" --set log.cleaner.backoff.ms=100; }

await() { # DESCRIPTION COMMAND...
    local deadline=$((SECONDS + 60))
    until "${@:2}"; do
        [ $SECONDS -lt $deadline ] || die "timed out: $1"
        sleep 0.1
    done
}

write() { "$stele" produce users -K : -Z "$@" >/dev/null 2>>"$work/produce.errors" || die "produce"; }
values() { seq "$1" "$2" | sed "s/.*/key&:$3/"; } # FIRST LAST VALUE

explains() { # PYTHON CONDITION on the leader's description `c`
    "$stele" log explain users/0 -o json 2>/dev/null | python3 -c "
import json, sys
c = json.load(sys.stdin)['logs'][0]['compaction']
sys.exit(not ($1))" 2>/dev/null
}

reads_latest() { "$stele" consume users --to end -f '%k:%s\n' 2>/dev/null | cmp -s - <(values 101 500 third); }

lead_by() { # REPLICAS
    "$stele" partition reassign --wait "users/0=$1" >/dev/null 2>&1 || return 1
    "$stele" partition elect users/0 >/dev/null 2>&1 || return 1
    [ "$("$stele" log explain users/0 -o json 2>/dev/null | grep -c "/data${1%%,*}/")" = 1 ]
}

for k in 1 2 3; do start "$k"; done
for k in 1 2 3; do ready "$k"; done
"$stele" topic create users --config cleanup.policy=compact --config segment.ms=200 \
    --config min.cleanable.dirty.ratio=0 --config delete.retention.ms=200 >/dev/null
await "node 1 leads" lead_by 1,2,3

if echo "no key" | "$stele" produce users >/dev/null 2>"$work/keyless"; then die "a record without a key was accepted"; fi
grep -q "no key" "$work/keyless" || die "the refusal does not name the cause: $(cat "$work/keyless")"

values 1 500 first | write
values 1 500 second | write -z zstd
end 3 TERM
values 1 100 '' | write
values 101 500 third | write -z lz4
await "node 3 holds the tombstones" explains "c['holding_replicas'] == [3] and c['held_tombstone_offset'] == 1000"
"$stele" log explain users/0 >"$work/explain"
grep -q "tombstones held by nodes  *3" "$work/explain" || die "$(cat "$work/explain")"

start 3 && ready 3
await "only the latest values are left" reads_latest

end 2 KILL
rm -r "$work/data2"
start 2 && ready 2
for replicas in 2,1,3 3,1,2; do
    await "node ${replicas%%,*} leads" lead_by "$replicas"
    await "node ${replicas%%,*} has only the latest values" reads_latest
done

for k in 1 2 3; do end "$k" TERM; done
for k in 1 2 3; do
    [ -f "$work/data$k/users-0/stele-compaction" ] || die "node $k has no compaction state"
    "$stele" dump --verify "$work/data$k/users-0" >"$work/verify" 2>&1 || die "node $k: $(cat "$work/verify")"
done
no_races
echo "$name: ok"
