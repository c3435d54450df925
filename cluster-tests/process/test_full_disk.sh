#!/usr/bin/env bash
# A disk that fills up: produces are refused with what to do about it, reads go on, and the node goes on by itself when there is room again. The
# disk is a small one in memory, in a mount namespace of this script's own.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${BIN:-$root/build/bin}
if [ -z "${STELE_FULL_DISK_INSIDE:-}" ]; then
    unshare --mount true 2>/dev/null || { echo "needs the right to mount"; exit 77; }
    STELE_FULL_DISK_INSIDE=1 exec unshare --mount "$0"
fi
work=$(mktemp -d)
node=
stop() { if [ -n "$node" ]; then kill "$1" "$node" 2>/dev/null || true; wait "$node" 2>/dev/null && status=0 || status=$?; node=; fi; }
trap 'stop -KILL; umount -l "$work/disk" 2>/dev/null || true; rm -rf "$work"' EXIT
die() { echo "test_full_disk: $*"; tail -n 20 "$work/steled.log" 2>/dev/null || true; exit 1; }
mkdir "$work/disk"
mount -t tmpfs -o size=24m none "$work/disk"
start() {
    rm -f "$work/out"; mkfifo "$work/out"
    "$bin/steled" --data "$work/disk/data" --listen 127.0.0.1:0 "$@" >"$work/out" 2>>"$work/steled.log" &
    node=$!
    read -r word address <"$work/out" || die "no ready line"
    export STELE_BOOTSTRAP=$address
}
fills() { # TOPIC: a load that is larger than the disk is refused in the end, and says what to do
    # a client that retries would wait for room: it gives up after its delivery time-out or is ended here
    timeout -k 1 3 "$bin/stele" produce "$1" -l "$work/big" --report "$work/report" >"$work/said" 2>&1 && die "$1: a load larger than the disk went in"
    acked=$(awk 'NF == 3' "$work/report" | wc -l)
    [ "$acked" -gt 100 ] || die "$1: only $acked records were acknowledged"
}
seq 1 40000 | awk '{printf "%d %01000d\n", $1, 7}' >"$work/big"

# twice: refused by the reserve that votes and checkpoints need, and by the disk itself
for reserve in 4194304 0; do
    start --set log.dir.reserve.bytes=$reserve --set log.segment.bytes=1048576
    "$bin/stele" topic create "t$reserve" || die "create"
    fills "t$reserve"
    "$bin/stele" consume "t$reserve" --from beginning --to end | sed -n "1,${acked}p" | cmp - <(head -n "$acked" "$work/big") || die "reads with a full disk"
    grep -q "make room" "$work/said" "$work/steled.log" || { cat "$work/said"; die "nobody says what to do"; }
    # room returns: the same node goes on, without a restart
    mount -o remount,size=128m "$work/disk"
    ok=
    for try in $(seq 1 50); do if echo more | timeout 10 "$bin/stele" produce "t$reserve" >/dev/null 2>&1; then ok=1; break; fi; done
    [ -n "$ok" ] || die "the node did not go on by itself"
    stop -TERM
    [ "$status" = 0 ] || die "stop gave exit code $status"
    "$bin/stele" dump --verify "$work/disk/data" >"$work/verified" || { cat "$work/verified"; die "verify"; }
    rm -rf "$work/disk/data"
    mount -o remount,size=24m "$work/disk"
done

# full at the start, full at the stop: it starts, serves reads, stops; nothing acknowledged is lost
start --set log.dir.reserve.bytes=0 --set log.segment.bytes=1048576
"$bin/stele" topic create t
fills t
stop -KILL
# A start writes a few small files. Without a reserve, the last append leaves room for them only by chance.
cat /dev/zero >"$work/disk/rest" 2>/dev/null && die "the disk has no end"
mount -o remount,size=$((24 * 1024 + 64))k "$work/disk"
start --set log.dir.reserve.bytes=0 --set log.segment.bytes=1048576
"$bin/stele" consume t --from beginning --to end | sed -n "1,${acked}p" | cmp - <(head -n "$acked" "$work/big") || die "reads after a start on a full disk"
stop -TERM

# Another program takes every block while the node is stopped. The start still has to elect each partition's leader.
rm -rf "$work/disk/data" "$work/disk/rest"
start --set log.dir.reserve.bytes=4194304
"$bin/stele" topic create t -p 200
echo first | "$bin/stele" produce t
stop -TERM
cat /dev/zero >"$work/disk/rest" 2>/dev/null && die "the disk has no end"
start --set log.dir.reserve.bytes=4194304
[ "$(timeout 20 "$bin/stele" consume t --to end)" = first ] || die "reads after a start without a free block"
stop -TERM

# The inodes run out while bytes are free. The log and the doctor name them, for as long as it lasts.
umount "$work/disk"
mount -t tmpfs -o size=1g,nr_inodes=100 none "$work/disk"
await() { # WHAT COMMAND...
    local end=$((SECONDS + 60))
    until "${@:2}"; do [ $SECONDS -lt $end ] || die "$1"; sleep 0.1; done
}
doctor_says() { "$bin/stele" doctor >"$work/said" || true; grep -q -- "$1" "$work/said"; }
start --set log.segment.bytes=1024
"$bin/stele" topic create t
echo first | "$bin/stele" produce t
mkdir "$work/disk/others"
touch "$work/disk/others/"{1..100} 2>/dev/null && die "the inodes have no end"
await "the doctor does not name the inodes" doctor_says 'df -i'
"$bin/stele" bench produce t -n 10 --size 900 --batch 1 --linger 0 >/dev/null & # each record needs a new segment
producer=$!
await "the log names no inodes" grep -q 'takes no records although .* used up its 100 inodes' "$work/steled.log"
rm -r "$work/disk/others"
wait $producer || die "the node did not go on with free inodes"
await "the doctor still reports the inodes" doctor_says 'No problems found'
stop -TERM

# A restart without inodes serves reads, also where release 0.6 has left no broker epoch. The metadata quorum needs one
# free inode for a moment, and a partition that waits for room then takes it.
for files in "" "stele-served-epoch stele-manifest*"; do
    rm -rf "$work/disk/data"
    start
    "$bin/stele" topic create t -p 1
    echo first | "$bin/stele" produce t
    mkdir "$work/disk/others"
    touch "$work/disk/others/"{1..100} 2>/dev/null && die "the inodes have no end"
    "$bin/stele" topic create waiting -p 8 2>/dev/null || true
    stop -KILL
    # shellcheck disable=SC2086
    (cd "$work/disk/data" && rm -f $files)
    touch "$work/disk/others/more"{1..100} 2>/dev/null && die "the inodes have no end"
    rm "$work/disk/others/1"
    start
    [ "$(timeout 20 "$bin/stele" consume t --to end)" = first ] || die "reads after a start without inodes ($files)"
    rm -r "$work/disk/others"
    await "the broker epoch is not written" test -s "$work/disk/data/stele-served-epoch"
    await "the doctor has a finding" doctor_says 'No problems found'
    stop -TERM
done
echo "full disk: done"
