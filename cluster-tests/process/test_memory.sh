#!/usr/bin/env bash
# The process keeps to memory.limit while clients send large requests, break off in the middle and do not read their answers (flood.py); a client that
# behaves gets its work done beside them, and afterwards memory is free again.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
command -v python3 >/dev/null || { echo "needs python3"; exit 77; }
limit=67108864
work=$(mktemp -d)
node=
stop() { if [ -n "$node" ]; then kill "$1" "$node" 2>/dev/null || true; wait "$node" 2>/dev/null && status=0 || status=$?; node=; fi; }
trap 'stop -KILL; rm -rf "$work"' EXIT
die() { tail -n 20 "$work/steled.log" 2>/dev/null || true; echo "test_memory: $*"; exit 1; }
mkfifo "$work/out" "$work/go"
"$bin/steled" --data "$work/data" --listen 127.0.0.1:0 --set memory.limit=$limit --set num.network.threads=2 --set http.listener=0 >"$work/out" 2>"$work/steled.log" &
node=$!
read -r word address <"$work/out" || die "no ready line"
export STELE_BOOTSTRAP=$address
"$bin/stele" topic create many -p 200 --config max.message.bytes=40000000
"$bin/stele" topic create good
seq 1 20000 >"$work/in"
port=$(grep -oE 'http port at [0-9.]+:[0-9]+' "$work/steled.log" | grep -oE '[0-9]+$')
value() { exec 3<>"/dev/tcp/127.0.0.1/$port"; printf 'GET /metrics HTTP/1.1\r\n\r\n' >&3; awk -v name="$1" '$1 == name {print int($2)}' <&3; exec 3>&-; }
await() { local end=$((SECONDS + 60)); until "$2"; do [ $SECONDS -lt $end ] || die "$1"; sleep 0.05; done; }
is_short() { [ "$(value stele_memory_pauses_total)" -gt 0 ]; }
is_free() { [ "$(value 'stele_memory_tag_bytes{tag="requests"}')" -le 1000000 ]; }
python3 "$root/cluster-tests/process/flood.py" "$address" "$node" 200 <"$work/go" >"$work/flood" 2>&1 &
flood=$!
exec 4>"$work/go" # The flood lasts until this is closed.
await "memory was never short: the flood is none" is_short
"$bin/stele" produce good -l "$work/in" >"$work/said" 2>&1 || { cat "$work/said"; die "a client that behaves was not served beside them"; }
exec 4>&-
wait $flood || { cat "$work/flood"; die "the flood failed"; }
read -r connections resident <"$work/flood"
[ "$resident" -le $limit ] || die "resident memory reached $resident bytes of $limit"
await "the requests of closed connections still hold memory" is_free
"$bin/stele" consume good --from beginning --to end | cmp - "$work/in" || die "what was acknowledged is not there"
stop -TERM
[ "$status" = 0 ] || die "SIGTERM gave exit code $status"
echo "memory: done, $connections connections, at most $resident of $limit bytes"
