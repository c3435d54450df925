#!/usr/bin/env bash
# replaced-voters-0.3.tar.zst holds nodes 4-6 of a cluster whose nodes 1-3 were replaced under 0.3.0, which then failed
# to start it. This version must start it, serve its records, and add node 7 with a list of the current nodes.
#
#   test_replaced_voters.sh [DIR]           DIR: where the programs are (build/bin)
#   test_replaced_voters.sh DIR --write     writes the archive; DIR must hold the programs of 0.3.0
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
archive=$root/cluster-tests/golden/replaced-voters-0.3.tar.zst
work=$(mktemp -d)
failed=0 nodes=()
# shellcheck source=/dev/null
. "$root/cluster-tests/golden/golden_lib.sh"
trap 'stop -KILL; rm -rf "$work"' EXIT
die() { echo "test_replaced_voters: $*"; tail -n 20 "$work/steled.log"; exit 1; }

original=127.61.8.1:27091,127.61.8.2:27091,127.61.8.3:27091
current=127.61.8.4:27091,127.61.8.5:27091,127.61.8.6:27091

start_nodes() { # PEERS ID...
    local list=$1 id
    shift
    for id; do start_with "$work/$id" --listen "127.61.8.$id:27091" --peers "$list" --node "$id"; done
    wait_ready || { echo "nodes $* are not ready with --peers $list"; tail -n 20 "$work/steled.log"; return 1; }
}
stop_nodes() {
    stop -TERM
    [ "$failed" = 0 ] || die "$failed nodes failed as they stopped"
}
has_records() { # COUNT
    "$bin/stele" consume orders --from beginning --to end | cmp - <(seq 1 "$1") || die "expected $1 records"
}

if [ "${2:-}" = --write ]; then
    start_nodes "$original" 1 2 3
    "$bin/stele" topic create orders
    seq 1 1000 | "$bin/stele" produce orders
    start_nodes "$original" 4 5 6
    for id in 4 5 6; do "$bin/stele" quorum add "$id"; done
    "$bin/stele" partition reassign --wait orders/0=4,5,6
    for id in 1 2 3; do
        "$bin/stele" quorum remove "$id"
        kill "${nodes[0]}"
        wait "${nodes[0]}"
        nodes=("${nodes[@]:1}")
        "$bin/stele" node unregister "$id"
    done
    has_records 1000
    stop_nodes
    # The restart that times out. It also uses up the clean-shutdown markers.
    if start_nodes "$original" 4 5 6; then die "this version starts the cluster: it is not 0.3.0"; fi
    stop_nodes
    tar -C "$work" --zstd --exclude .lock -cf "$archive" 4 5 6
    exit
fi

tar -C "$work" --zstd -xf "$archive"
start_nodes "$original" 4 5 6
has_records 1000
stop_nodes

start_nodes "$current" 4 5 6
start_nodes "$current" 7
"$bin/stele" quorum add 7 || die "node 7 was not added"
seq 1001 1100 | "$bin/stele" produce orders || die "produce failed"
has_records 1100
stop_nodes
echo "replaced voters: the cluster of 0.3.0 starts and takes a new node"
