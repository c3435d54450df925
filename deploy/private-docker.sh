#!/usr/bin/env bash
# Runs a command with a Docker daemon of its own:  private-docker.sh COMMAND...
#
# The daemon and the command share new network, mount and PID namespaces. The machine's firewall rules, interfaces and
# ip_forward stay unchanged, and every process ends with this script, even after SIGKILL. Images stay in build/docker.
# For downloads, slirp4netns provides an uplink in user space; STELE_UPLINK names its interface.
# Needs root and `tools/deps.sh docker`. Exits with 77 if the daemon cannot run here.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
skip() { echo "$*" && exit 77; }
[ $# -gt 0 ] || { echo "usage: private-docker.sh COMMAND..." >&2 && exit 2; }

if [ "$1" != --inside ]; then
    unshare --net --mount true 2>/dev/null || skip "needs root, to create namespaces"
    setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc \
        "${BASH_SOURCE[0]}" --inside "$@" 9</proc/self/ns/net
    exit
fi
shift
[ $$ = 1 ] || { echo "private-docker.sh: --inside is for this script's own use" >&2 && exit 2; }

# slirp4netns keeps the machine's network, and a copy of the mounts with the machine's resolv.conf.
export STELE_UPLINK=tap0
exec 8< <(nsenter --net=/proc/self/fd/9 unshare --mount slirp4netns --configure --disable-host-loopback \
    --ready-fd 3 --netns-type path /proc/1/ns/net "$STELE_UPLINK" 3>&1 >/dev/null 2>&1) 9<&-
read -r -n 1 -t 30 -u 8 || skip "slirp4netns cannot be started"

resolv_conf=$(readlink -m /etc/resolv.conf)
mount --no-mtab -t tmpfs none /run
[[ $resolv_conf != /run/* ]] || install -D /dev/null "$resolv_conf"
echo "nameserver 10.0.2.3" >/run/slirp-resolv.conf
mount --bind /run/slirp-resolv.conf "$resolv_conf"
mkdir -p /run/tmp "$root/build/docker"
export TMPDIR=/run/tmp DOCKER_HOST=unix:///run/private-docker.sock

echo '{}' >/run/daemon.json
dockerd --data-root "$root/build/docker" --config-file /run/daemon.json --host "$DOCKER_HOST" >/run/dockerd.log 2>&1 &
daemon=$!
until docker version >/dev/null 2>&1; do
    if ! kill -0 "$daemon" 2>/dev/null || [ $SECONDS -gt 120 ]; then
        tail -n 3 /run/dockerd.log
        skip "docker cannot be started"
    fi
    sleep 0.2
done
# What a killed run left in build/docker.
docker ps --all --quiet | xargs -r docker rm --force --volumes >/dev/null
docker network prune --force >/dev/null
docker volume prune --force >/dev/null

status=0
"$@" || status=$?
kill "$daemon" || true
wait "$daemon" || true
exit "$status"
