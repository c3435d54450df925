#!/usr/bin/env bash
# bucket-0.6.tar.zst holds two single nodes of release 0.6.0 with their buckets. The cluster id of `odd`, which was taken
# over from Kafka, is no canonical UUID. This version must restore each bucket as it is, after it has continued it, and
# after the feature level was raised to 8.
#
#   test_old_bucket.sh [DIR]           DIR: where the programs are (build/bin)
#   test_old_bucket.sh DIR --write     writes the archive; DIR must hold the programs of 0.6.0
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=$(realpath "${1:-$root/build/bin}")
archive=$root/cluster-tests/golden/bucket-0.6.tar.zst
work=$(mktemp -d)
failed=0 state=
# shellcheck source=/dev/null
. "$root/cluster-tests/golden/golden_lib.sh"
trap 'stop -KILL; rm -rf "$work"' EXIT
die() { echo "test_old_bucket: $state: $*"; tail -n 20 "$work/steled.log"; exit 1; }
# shellcheck disable=SC2034
options=(--set log.retention.check.interval.ms=100 --set log.retention.ms=-1)

start_node() { start "$1" || die "$1 did not start"; }
stop_node() {
    stop -TERM
    [ "$failed" = 0 ] || die "the node failed as it stopped"
}
eventually() { # COMMAND...
    local deadline=$((SECONDS + 60))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || die "timed out: $*"
        sleep 0.1
    done
}
is_only_in_bucket() { "$bin/stele" topic describe tiered -o json | grep -E "\"local_start_offset\":\s*$1\b" >/dev/null; }
is_saved() {
    "$bin/stele" backup status -o json 2>/dev/null |
        python3 -c 'import json, sys; sys.exit(any(t["state"] != "current" for t in json.load(sys.stdin)["topics"]))'
}
append() { # FIRST LAST
    local topic
    for topic in plain tiered; do seq "$1" "$2" | "$bin/stele" produce $topic; done
    eventually is_only_in_bucket "$2"
    eventually is_saved
}
has_records() { # COUNT
    local topic
    for topic in plain tiered; do
        "$bin/stele" consume $topic --from beginning --to end | cmp - <(seq 1 "$1") || die "$topic lacks $1 records"
    done
}
# The restored node gets a copy of the bucket, so that the original has only one cluster.
restores() { # COUNT
    local to=$work/restored
    rm -rf "$to" "$to.bucket"
    cp -a "$work/$state.bucket" "$to.bucket"
    "$bin/stele" backup verify "file://$to.bucket" >/dev/null || die "the backup of $1 records does not verify"
    "$bin/stele" backup restore "file://$to.bucket" --to "$to" --yes >/dev/null || die "the restore of $1 records fails"
    start_node "$to"
    has_records "$1"
    stop_node
}

if [ "${2:-}" = --write ]; then
    [ "$("$bin/steled" --version)" = "steled 0.6.0" ] || { echo "$bin does not hold release 0.6.0" && exit 1; }
    cd "$work"
    tar -xf "$root/takeover/test/samples/kafka-3.9.1.tar.zst" --no-same-owner
    sed -i "s/^cluster.id=.*/cluster.id=MkU3OEVBNTcwNTJENDM2Qk/" node1/*/meta.properties
    find node1/more -mindepth 1 -maxdepth 1 -type d -exec mv -t node1/data {} +
    echo log.dirs=node1/data >>node1/server.properties
    "$bin/stele" takeover plan node1/data --config node1/server.properties --to plan.bin --leave-out
    "$bin/stele" takeover apply plan.bin --config node1/server.properties --leave-out --yes
    mv node1/data odd
    for state in uuid odd; do
        mkdir "$state.bucket"
        start_node "$work/$state"
        "$bin/stele" config set --cluster remote.backup.enable=true remote.upload.interval.ms=100
        "$bin/stele" topic create plain --config retention.ms=-1
        "$bin/stele" topic create tiered --config remote.storage.enable=true --config local.retention.bytes=0 \
            --config retention.ms=-1
        append 1 50
        append 51 100
        stop_node
    done
    tar --zstd --exclude .lock -cf "$archive" {uuid,odd}{,.bucket}
    exit
fi

tar -C "$work" --zstd -xf "$archive"
for state in uuid odd; do
    restores 100
    start_node "$work/$state"
    append 101 200
    stop_node
    restores 200

    start_node "$work/$state"
    "$bin/stele" cluster level 8 >/dev/null
    append 201 300
    "$bin/stele" backup now >/dev/null
    "$bin/stele" backup status >/dev/null
    has_records 300
    stop_node
    compgen -G "$work/$state.bucket/*/writers/*" >/dev/null || die "level 8 has written no claim"
    restores 300
done
echo "old bucket: what 0.6.0 wrote is restored and continued, at the feature levels 7 and 8"
