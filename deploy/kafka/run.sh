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
[ ! -e "$file" ] || set -- --config "$file" "$@"
exec steled --kafka-image "$@"
