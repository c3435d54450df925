#!/usr/bin/env bash
# Starts the node of the image for Kafka's users, as /etc/kafka/docker/run. Arguments go to steled.
set -euo pipefail
root=$(dirname "$0")/../../..
root=$(cd "$root" && pwd)
secrets=${root%/}/etc/kafka/secrets

# KAFKA_SSL_X_FILENAME names a store among the secrets, and KAFKA_SSL_X_CREDENTIALS a file with its password.
for name in KAFKA_SSL_{KEY,TRUST}STORE_FILENAME; do
    [ -z "${!name:-}" ] || export "${name%FILENAME}LOCATION=$secrets/${!name}"
    unset "$name"
done
for name in KAFKA_SSL_{KEY,KEYSTORE,TRUSTSTORE}_CREDENTIALS; do
    if [ -n "${!name:-}" ]; then
        if [ ! -f "$secrets/${!name}" ] || [ ! -r "$secrets/${!name}" ]; then
            echo "$name must name a file in $secrets that user $UID can read" >&2
            exit 2
        fi
        export "${name%CREDENTIALS}PASSWORD=$(<"$secrets/${!name}")"
    fi
    unset "$name"
done

file=${root%/}/mnt/shared/config/server.properties
[ ! -e "$file" ] || set -- --config "$file" "$@"
exec steled --kafka-image "$@"
