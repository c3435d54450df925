#!/usr/bin/env bash
# The cluster of compose.yaml as its users meet it: it comes up healthy without a file of a node's own, is reached from this machine by port
# and from other containers by name, stops cleanly on SIGTERM, takes a load with acks=all while each container is killed in turn, and gives all of it
# back, also from new containers. Then the fault-injection suite kills, pauses and disconnects the containers (docs/dev/chaos.md). Needs root, and installs
# Docker and Compose if they are missing. Unless DOCKER_HOST names a daemon, it starts one in a network namespace of its own (private-docker.sh).
#   [STELE_IMAGE=NAME] deploy/test.sh [COMPOSE...]     that image instead of the one of `make dist`; by default `docker compose`, or else `docker-compose`
#   STELE_PROGRAMS=DIR: use that stele and its libstele as the suite's clients, instead of building them
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$here")
[ "$(id -u)" = 0 ] || { echo "needs root's rights"; exit 77; }
if [ -z "${STELE_UPLINK:-}" ]; then
    "$root/tools/deps.sh" docker >/dev/null 2>&1 || { echo "docker cannot be installed"; exit 77; }
    [ -n "${STELE_PROGRAMS:-}" ] || make -s -C "$root" build >/dev/null # for the clients of the fault-injection suite
    if [ -z "${STELE_IMAGE:-}" ]; then
        STELE_IMAGE_FILE=$("$here/dist/image.sh" stele)
        export STELE_IMAGE_FILE
    fi
    [ -n "${DOCKER_HOST:-}" ] || exec "$here/private-docker.sh" "$here/test.sh" "$@"
fi
project=steletest$$
work=$(mktemp -d)
die() { echo "test: $*"; [ -z "${up:-}" ] || compose logs --tail 20 2>&1 || true; [ -z "${is_lone:-}" ] || docker logs "$project" 2>&1 || true; exit 1; }
finish() {
    touch "$work/enough" # the load ends
    docker rm --force "$project-load" >/dev/null 2>&1 || true
    [ -z "${up:-}" ] || compose down --volumes --timeout 5 >/dev/null 2>&1 || true
    [ -z "${is_lone:-}" ] || { docker rm --force --volumes "$project"; docker volume rm "$project"; } >/dev/null 2>&1 || true
    rm -rf --one-file-system "$work" || true
}
trap finish EXIT

# await SECONDS WHAT COMMAND...: until the command succeeds.
await() {
    local deadline=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >"$work/awaited" 2>&1; do
        [ $SECONDS -lt $deadline ] || { cat "$work/awaited"; die "$what"; }
    done
}

how=("$@")
[ ${#how[@]} -gt 0 ] || if docker compose version >/dev/null 2>&1; then how=(docker compose); else how=(docker-compose); fi
compose() { "${how[@]}" -p "$project" -f "$root/compose.yaml" "$@"; }

# Six ports that are free: what their numbers begin with.
STELE_PORTS=1784
taken() { for k in 1 2 3 4 5 6; do if (: <"/dev/tcp/127.0.0.1/$STELE_PORTS$k") 2>/dev/null; then return 0; fi; done; return 1; }
while taken; do STELE_PORTS=$((STELE_PORTS + 1)); done
export STELE_PORTS

from=$SECONDS
if [ -z "${STELE_IMAGE:-}" ]; then
    STELE_IMAGE=$(docker load --quiet --input "${STELE_IMAGE_FILE:-$("$here/dist/image.sh" stele)}" | sed -n 's/^Loaded image: //p')
    export STELE_IMAGE
fi
[ -z "${STELE_UPLINK:-}" ] || ip link set "$STELE_UPLINK" down # nothing is downloaded from here on
echo "image: $(docker image inspect --format '{{.Size}}' "$STELE_IMAGE" | awk '{printf "%.1f MB", $1 / 1e6}'), $((SECONDS - from)) s"

health() { docker inspect --format '{{.State.Health.Status}}' "$1"; }
is_healthy() { for name in "$@"; do [ "$(health "$name")" = healthy ] || return 1; done; }
# Stops cleanly in time, which its log says too.
stops() {
    docker stop --time 30 "$1" >/dev/null
    [ "$(docker inspect --format '{{.State.ExitCode}}' "$1")" = 0 ] || die "SIGTERM does not stop $1 cleanly"
    docker logs "$1" 2>&1 | tail -n 3 | grep 'stopped cleanly' >/dev/null || die "$1 does not say that it stopped"
}

# A node that is alone keeps its data over a new container, and is reached by its port.
lone() {
    docker run --detach --name "$project" --publish "127.0.0.1:${STELE_PORTS}1:7835" --env STELED_ADVERTISED_LISTENERS="127.0.0.1:${STELE_PORTS}1" \
        --volume "$project:/var/lib/stele" "$STELE_IMAGE" >/dev/null
    await 60 "a node alone is not healthy" is_healthy "$project"
}
alone() { docker run --rm --interactive --network host --env STELE_BOOTSTRAP="127.0.0.1:${STELE_PORTS}1" --entrypoint stele "$STELE_IMAGE" "$@"; }
is_lone=1
mkdir "$work/roots"
docker run --rm --volume "$work/roots:/var/lib/stele" "$STELE_IMAGE" >"$work/log" 2>&1 && die "it serves from a directory that is not its user's"
grep -q 'user 7835, who runs this, may not read and write /var/lib/stele' "$work/log" || { cat "$work/log"; die "why it does not"; }
docker run --detach --name "$project" --user 1000670000:0 "$STELE_IMAGE" >/dev/null
await 60 "a node of another user in group 0 is not healthy" is_healthy "$project"
docker rm --force --volumes "$project" >/dev/null
lone
docker exec "$project" stele topic create greetings >/dev/null
echo ciao | alone produce greetings
stops "$project"
docker rm "$project" >/dev/null
lone
docker exec "$project" stele topic list | grep greetings >/dev/null || die "the topic of a node alone is gone"
[ "$(alone consume greetings --from beginning --to end)" = ciao ] || die "the record of a node alone is gone"
stops "$project"
docker rm "$project" >/dev/null
docker volume rm "$project" >/dev/null
docker run --detach --name "$project" "$STELE_IMAGE" --listen :9092 >/dev/null
await 60 "the health check does not follow --listen" is_healthy "$project"
docker rm --force --volumes "$project" >/dev/null
is_lone=
echo "alone: healthy, its data outlives the container"

container() { compose ps -q "node$1"; }
# stele by way of the ports of this machine, and by the names in the network of the cluster.
outside=127.0.0.1:${STELE_PORTS}1,127.0.0.1:${STELE_PORTS}2,127.0.0.1:${STELE_PORTS}3
inside=node1:7835,node2:7835,node3:7835
from_here() { docker run --rm --interactive --network host --env STELE_BOOTSTRAP="$outside" --entrypoint stele "$STELE_IMAGE" "$@"; }
from_beside() { docker run --rm --interactive --network "${project}_default" --env STELE_BOOTSTRAP="$inside" --entrypoint stele "$STELE_IMAGE" "$@"; }

from=$SECONDS up=1
compose up --detach >"$work/log" 2>&1 || { tail -n 20 "$work/log"; die "compose up"; }
nodes=("" "$(container 1)" "$(container 2)" "$(container 3)")
await 120 "not all are healthy" is_healthy "${nodes[@]:1}"
echo "up: three healthy nodes, $((SECONDS - from)) s"

for k in 1 2 3; do
    [ "$(docker inspect --format '{{.Config.User}}' "${nodes[k]}")" = 7835:7835 ] || die "node $k runs as root"
    docker exec "${nodes[k]}" stele quorum status >"$work/log" 2>&1 || { cat "$work/log"; die "stele does not answer in the container of node $k"; }
done
# One quorum of three, the same from both sides.
for side in here beside; do
    "from_$side" quorum status -o json >"$work/quorum.$side" || die "the cluster is not reached from $side"
    [ "$(grep -oE '"role":\s*"(leader|voter)"' "$work/quorum.$side" | wc -l)" -ge 3 ] || { cat "$work/quorum.$side"; die "not three voters, from $side"; }
done
for k in 4 5 6; do
    python3 -c 'import sys, urllib.request as r; r.build_opener(r.ProxyHandler({})).open(sys.argv[1], timeout=30)' \
        "http://127.0.0.1:$STELE_PORTS$k/healthz" || die "the HTTP port $STELE_PORTS$k is not served"
done
echo "reached: from this machine at $outside, from beside at $inside"

# A node that is told to stop does so cleanly, and comes back.
stops "${nodes[2]}"
from_here quorum status >"$work/log" 2>&1 || { cat "$work/log"; die "two of three do not go on"; }
docker start "${nodes[2]}" >/dev/null
await 60 "node 2 is not healthy again" is_healthy "${nodes[@]:1}"
echo "stopped cleanly, and back"

# A load with acks=all, a thousand records every tenth of a second, from this machine's side, while each container is killed in turn.
mkdir "$work/load"
chmod 777 "$work/load" # for user 7835
: >"$work/load/report"
chmod 666 "$work/load/report"
from_beside topic create load -p 3 >"$work/log" 2>&1 || { cat "$work/log"; die "no topic is made"; }
in_sync() { from_here topic describe load --ailing -o json >"$work/ailing" && ! grep -q '"partition":' "$work/ailing"; }
await 60 "not all replicas come into sync" in_sync
generate() {
    local line=1
    while [ ! -e "$work/enough" ]; do
        seq -f "%.0f of the lines that are loaded while nodes are killed" "$line" $((line + 999))
        line=$((line + 1000))
        read -r -t 0.1 <>"$work/never" || true
    done
}
mkfifo "$work/never"
generate | docker run --rm --interactive --name "$project-load" --network host --env STELE_BOOTSTRAP="$outside" --volume "$work/load:/load" --entrypoint stele "$STELE_IMAGE" \
    produce load --report /load/report >"$work/produced" 2>&1 &
producer=$!
acked() { wc -l <"$work/load/report"; }
has_acked() { [ "$(acked)" -ge "$1" ]; }
await 60 "nothing is acknowledged" has_acked 1000
for k in 1 2 3; do
    docker kill --signal KILL "${nodes[k]}" >/dev/null
    await 60 "writing does not go on without node $k: $(tail -n 3 "$work/produced")" has_acked $(($(acked) + 10000))
    docker start "${nodes[k]}" >/dev/null
    await 60 "node $k is not healthy again" is_healthy "${nodes[@]:1}"
    await 120 "the replicas of node $k do not come into sync again" in_sync
done
touch "$work/enough"
wait "$producer" || { tail -n 3 "$work/produced"; die "the load does not end well"; }

# What was acknowledged, each line once, is what is there: in order, each where the answer said.
compare() { # SIDE
    "from_$1" consume load --from beginning --to end -f '%p %o %s\n' >"$work/back" || die "the load is not read, from $1"
    awk -v side="$1" '
        NR == FNR {at[$2 " " $3] = $1; count++; next}
        {n++; if (at[$1 " " $2] != $3) {print "partition " $1 " offset " $2 ": line " $3 ", not " at[$1 " " $2]; bad = 1}
         if ($3 <= last[$1]) {print "partition " $1 " offset " $2 ": line " $3 " comes behind line " last[$1]; bad = 1}; last[$1] = $3}
        END {if (n != count) {print n " records for " count " that were acknowledged"; bad = 1}; exit bad}' "$work/load/report" "$work/back" >"$work/log" ||
        { head -n 10 "$work/log"; die "what is read from $1 is not what was written"; }
}
compare here
compare beside
[ "$(cut -d ' ' -f 1 "$work/load/report" | sort -n | uniq | wc -l)" = "$(acked)" ] || die "a line was acknowledged twice"
echo "killed each in turn: $(acked) records acknowledged, all of them there, once and in order"

# All are taken down, and their volumes are enough to come back with everything.
compose down --timeout 30 >"$work/log" 2>&1 || { cat "$work/log"; die "compose down"; }
compose up --detach >"$work/log" 2>&1 || { tail -n 20 "$work/log"; die "compose up, again"; }
nodes=("" "$(container 1)" "$(container 2)" "$(container 3)")
await 120 "not all are healthy in new containers" is_healthy "${nodes[@]:1}"
await 60 "not all replicas are in sync in new containers" in_sync
compare here
echo "down and up again: everything is there"

# The nodes have their default timeouts here, so a fault lasts longer than broker.session.timeout.ms.
"$root/cluster-tests/chaos/run.sh" --compose "$project" --programs "${STELE_PROGRAMS:-$root/build/bin}" --hold 10 14 --rate 30

compose down --volumes --timeout 5 >/dev/null 2>&1
"$here/test_secure.sh" "${STELE_PROGRAMS:-$root/build/bin}"
