#!/usr/bin/env bash
# After SIGKILL the controller trusts a node's unsynced data only if every log directory is still on the same mount.
# Usage: test_remount.sh [DIRECTORY OF THE PROGRAMS]
# shellcheck disable=SC2034,SC2154 # variables shared with cluster_lib.sh
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
name=test_remount bin=${1:-$root/build/bin}
if [ -z "${STELE_REMOUNT_DIR:-}" ]; then
    unshare --mount true 2>/dev/null || { echo "needs the right to mount"; exit 77; }
    mounts=$(mktemp -d)
    trap 'rm -rf "$mounts"' EXIT
    STELE_REMOUNT_DIR=$mounts unshare --mount "$0" "$bin"
    exit
fi
# shellcheck source=/dev/null
. "$root/cluster-tests/process/cluster_lib.sh"
volume=$STELE_REMOUNT_DIR/volume
mkdir "$volume"
mount -t tmpfs none "$volume"
ln -s "$volume" "$work/link"

start_first() { begin_with 1 --node 1 --set "log.dirs=$work/data1,$work/link/data"; }
registered() {
    local deadline=$((SECONDS + 30))
    until grep -q "node 1 is registered" "$work"/log?; do
        [ "$SECONDS" -lt "$deadline" ] || die "node 1 did not register"
        sleep 0.05
    done
}
restart_expecting() { # TEXT that the controller logs about the registration
    truncate -s 0 "$work"/log?
    start_first
    ready 1
    registered
    grep -q "node 1 is registered.*$1" "$work"/log? || die "the controller did not log '$1'"
}
kept='kept all' lost='not synced counts as lost'

start_first; begin 2; begin 3
ready 1; ready 2; ready 3
registered
printf '6.8\n%s\n' "$(uname -r)" | sort -CV || kept=$lost # an older kernel has no unique mount ids
end 1 KILL
restart_expecting "$kept"

end 1 KILL
cp -a "$volume/data" "$work/copy"
umount "$volume"
mount -t tmpfs none "$volume"
cp -a "$work/copy" "$volume/data"
restart_expecting "$lost"
for k in 1 2 3; do end "$k" KILL; done
echo "remount: done"
