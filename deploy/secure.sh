#!/usr/bin/env bash
# Starts the compose cluster with TLS, SCRAM and ACLs. The first run creates its certificates and an administrator.
#
#   secure.sh               docker compose up --detach
#   secure.sh ARGUMENT...   another compose command for that cluster, such as logs or down
#
# STELE_SECRETS is the directory of the keys and passwords (stele-secrets in the source tree). See docs/security.md.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
export STELE_SECRETS STELE_PORTS=${STELE_PORTS:-784}
STELE_SECRETS=$(realpath -m "${STELE_SECRETS:-$root/stele-secrets}")

die() { echo "secure.sh: $*" >&2 && exit 1; }
quietly() { local said; said=$("$@" 2>&1) || die "$1 $2 failed: $said"; }
new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)

# profile USER [BOOTSTRAP]
profile() {
    [ $# -lt 2 ] || echo "bootstrap.servers=$2"
    printf '%s\n' security.protocol=SASL_SSL ssl.ca.location=ca.pem sasl.mechanism=SCRAM-SHA-512 "sasl.username=$1" \
        "sasl.password.file=$1.password"
}

# Runs in an empty directory.
create_secrets() {
    local node node_password
    quietly openssl req -x509 "${new_key[@]}" -keyout ca.key -out ca.pem -days 3650 -subj "/CN=Stele CA" \
        -addext keyUsage=critical,keyCertSign
    openssl rand -hex 24 >admin.password
    profile admin "127.0.0.1:${STELE_PORTS}1,127.0.0.1:${STELE_PORTS}2,127.0.0.1:${STELE_PORTS}3" >admin.properties
    node_password=$(openssl rand -hex 24)
    for node in node1 node2 node3; do
        mkdir "$node"
        quietly openssl req "${new_key[@]}" -keyout "$node/node.key" -out request -subj "/CN=$node"
        printf '%s\n' "subjectAltName=DNS:$node,DNS:localhost,IP:127.0.0.1" basicConstraints=CA:FALSE \
            extendedKeyUsage=serverAuth,clientAuth >extensions
        quietly openssl x509 -req -in request -extfile extensions -CA ca.pem -CAkey ca.key -CAcreateserial -days 825 \
            -out "$node/node.crt"
        cp ca.pem "$node/"
        echo "$node_password" >"$node/node.password"
        printf 'node=%s\nadmin=%s\n' "$node_password" "$(cat admin.password)" >"$node/credentials"
        profile node >"$node/node.properties"
        # The container's user must read its mount. On the host, the directory above keeps other users out.
        chmod -R a+rX "$node"
        chmod o-r "$node/credentials" # the container's user joins this file's group
    done
    rm request extensions
}

if docker compose version >/dev/null 2>&1; then
    compose=(docker compose)
elif command -v docker-compose >/dev/null; then
    compose=(docker-compose)
else
    die "Docker Compose is not installed; on Debian, run tools/deps.sh docker"
fi
# A project of its own has volumes of its own, so that `docker compose up` never serves this data in plaintext.
project=${COMPOSE_PROJECT_NAME:-stele-secure}
compose+=(-p "$project" -f "$root/compose.yaml" -f "$root/deploy/compose-secure.yaml")

if [ "${1:-up}" = up ]; then
    holder=$(docker ps --format '{{.Label "com.docker.compose.project"}}|{{.Names}}|{{.Ports}}' |
        awk -F '|' -v own="$project" -v ports=":${STELE_PORTS}[1-6]->" '$1 != own && $3 ~ ports && !found++ {print $2}')
    [ -z "$holder" ] || die "container $holder uses the ports ${STELE_PORTS}1 to ${STELE_PORTS}6; stop the plaintext" \
        "cluster first with 'docker compose down', or choose other ports with STELE_PORTS"
fi

if [ ! -e "$STELE_SECRETS" ]; then
    command -v openssl >/dev/null || die "openssl is not installed; on Debian, run apt-get install openssl"
    new=$(mktemp -d "$STELE_SECRETS.XXXXXX")
    trap 'rm -rf "$new"' EXIT
    (umask 077 && cd "$new" || exit; create_secrets)
    mv -T "$new" "$STELE_SECRETS"
    echo "created certificates and the administrator's password in $STELE_SECRETS" >&2
fi
[ -f "$STELE_SECRETS/admin.properties" ] ||
    die "$STELE_SECRETS was not created by this script; set STELE_SECRETS to a directory that does not exist yet"
STELE_GROUP=$(stat -c %g "$STELE_SECRETS/node1/credentials")
[[ $(docker info --format '{{.SecurityOptions}}') != *rootless* ]] || STELE_GROUP=0 # the user's own group is 0 in there
export STELE_GROUP

if [ $# -gt 0 ]; then
    "${compose[@]}" "$@"
else
    "${compose[@]}" up --detach
    echo "To use the cluster as its administrator:"
    printf '    export STELE_PROFILE=%q\n' "$STELE_SECRETS/admin.properties"
fi
