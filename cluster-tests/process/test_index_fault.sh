#!/usr/bin/env bash
# Mapped indexes are truncated under a running node. The next lookup raises SIGBUS on a shard thread, and the node must
# still return the right record.
# Usage: test_index_fault.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill -KILL "$node" 2>/dev/null || true; rm -rf "$work"' EXIT
die() { echo "test_index_fault: $*"; tail -n 5 "$work/log"; exit 1; }
mkfifo "$work/out"
"$bin/steled" --data "$work/data" --listen 127.0.0.1:0 >"$work/out" 2>"$work/log" &
node=$!
read -r _ STELE_BOOTSTRAP <"$work/out" || die "no ready line"
export STELE_BOOTSTRAP
"$bin/stele" topic create t -c segment.bytes=20000 -c index.interval.bytes=100 >/dev/null
for first in $(seq 0 200 4000); do seq "$first" $((first + 199)) | "$bin/stele" produce t; done
lookup() { [ "$(timeout -k 1 20 "$bin/stele" consume t -p 0 --from 700 --to 701)" = 700 ]; }
index=t-0/00000000000000000000.index
lookup || die "the first lookup failed"
grep -q "$index" "/proc/$node/maps" || die "the index is not mapped"
truncate -s 0 "$work/data/$index"
lookup || die "the lookup in a truncated index failed"
kill -TERM "$node"
wait "$node" || die "the node exited with code $?"
node=
echo "index fault: done"
