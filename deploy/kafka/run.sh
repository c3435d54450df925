#!/usr/bin/env bash
# Starts the node of the image for Kafka's users, as /etc/kafka/docker/run. Leading arguments of the form NAME=VALUE
# become variables, and the others go to steled.
set -euo pipefail
root=$(dirname "$0")/../../..
root=$(cd "$root" && pwd)

while [[ ${1:-} =~ ^[A-Za-z_][A-Za-z0-9_]*= ]]; do
    export "${1?}"
    shift
done
# The Testcontainers module for Node.js adds a step to this script, and expects Confluent's run to call it.
[[ $0 != */confluent/docker/run ]] || bash "${root%/}/etc/confluent/docker/configure"
# shellcheck source=deploy/kafka/environment.sh
. "${root%/}/opt/kafka/libexec/environment.sh"

file=${root%/}/mnt/shared/config/server.properties
for unread in "${root%/}"/{opt/kafka/config{,/kraft},bitnami/kafka/config}/server.properties; do
    if [ ! "$unread" -ef "$file" ] && grep -qs '^[[:space:]]*[^#![:space:]]' "$unread"; then
        echo "warning: $unread is not read: mount it on $file, or start kafka-server-start.sh with it" >&2
    fi
done

# As in Kafka 2, which wurstmeister/kafka runs, these variables apply only if no listener is given.
listeners=${KAFKA_LISTENERS:-}${KAFKA_CFG_LISTENERS:-}${KAFKA_ADVERTISED_LISTENERS:-}${KAFKA_CFG_ADVERTISED_LISTENERS:-}
if [[ -n ${KAFKA_ADVERTISED_HOST_NAME:-} && -z $listeners && ! -e $file ]]; then
    [[ ${KAFKA_PORT:-} =~ ^[0-9]+$ ]] || KAFKA_PORT=9092 # Kubernetes sets it to a URL
    export KAFKA_LISTENERS=PLAINTEXT://:$KAFKA_PORT
    export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://$KAFKA_ADVERTISED_HOST_NAME:${KAFKA_ADVERTISED_PORT:-$KAFKA_PORT}
    unset KAFKA_PORT KAFKA_ADVERTISED_{HOST_NAME,PORT}
fi

[ ! -e "$file" ] || set -- --config "$file" "$@"
exec steled --kafka-image "$@"
