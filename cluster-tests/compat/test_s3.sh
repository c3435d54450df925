#!/usr/bin/env bash
# Tiered storage, a backup and a restore against four real S3 servers, which verify the signatures. Kafka's clients
# read from the first. STORES names fewer of them.
#   test_s3.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for store in ${STORES:-seaweedfs minio garage rclone}; do
    echo "$store"
    export STORE=$store
    if [ "$store" = seaweedfs ]; then
        # shellcheck disable=SC2016 # the inner shell expands it
        "$here/seaweedfs.sh" "$work/$store" \
            bash -c '"$0/../chaos/python.sh" "$0/s3.py" "$@" && "$0/s3_clients.sh" "$@"' "$here" "$@"
    else
        "$here/s3_store.sh" "$store" "$work/$store" "$here/../chaos/python.sh" "$here/s3.py" "$@"
    fi
done
