#!/usr/bin/env bash
# Runs a command beside an S3 server on loopback, which has an empty bucket "logs":
#   s3_store.sh minio|garage|rclone DIRECTORY COMMAND...
# The command gets AWS_ENDPOINT_URL, the region and the keys, and none of the caller's AWS_ variables. OLD_LIBCURL is a
# directory with libcurl 7.76, the version of RHEL 9. The server keeps its data and its log in DIRECTORY. micromamba
# installs all of them from conda-forge.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ $# -ge 3 ] || { echo "usage: s3_store.sh minio|garage|rclone DIRECTORY COMMAND..." >&2 && exit 2; }
store=$1
homes=$(realpath -m "$here/../../build/compat")

install() { # NAME PACKAGE=VERSION...
    local home=$homes/$1 stamp
    stamp=$home/installed-$(cksum <<<"$*" | tr ' ' -)
    [ ! -f "$stamp" ] || return 0
    command -v micromamba >/dev/null || { echo "needs micromamba, to install ${*:2}" && exit 77; }
    "$here/../../tools/download.sh" "$home.lock" \
        micromamba create --quiet --yes --prefix "$home" --override-channels --channel conda-forge "${@:2}"
    touch "$stamp"
}
install s3-stores minio-server=2025.01.20.14.49.07 garage=2.2.0 rclone=1.73.3
install old-libcurl libcurl=7.76.1
bin=$homes/s3-stores/bin
mkdir -p "$2/data"
dir=$(realpath "$2")

hex() { od -An -v -N"$1" -tx1 /dev/urandom | tr -d ' \n'; } # BYTES
read -ra ports < <(python3 -c 'import socket
held = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
print(*[one.getsockname()[1] for one in held])')
unset "${!AWS_@}"
export AWS_ENDPOINT_URL=http://127.0.0.1:${ports[0]} AWS_REGION=us-east-1 AWS_CONFIG_FILE=/dev/null
# Garage takes only keys of this form.
AWS_ACCESS_KEY_ID=GK$(hex 12) AWS_SECRET_ACCESS_KEY=$(hex 32)
export AWS_SHARED_CREDENTIALS_FILE=/dev/null AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
export OLD_LIBCURL=$homes/old-libcurl/lib
isolated=(env -i -C "$dir" "HOME=$dir")

s3() { # METHOD PATH
    curl -fs -o /dev/null -m 10 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -X "$1" "$AWS_ENDPOINT_URL/$2" \
        -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'
}
wait_for() { # COMMAND...
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        if [ $SECONDS -ge $deadline ] || ! kill -0 "$server" 2>/dev/null; then
            tail -n 20 "$dir/log" >&2
            echo "s3_store.sh: $store does not start" >&2
            exit 1
        fi
        sleep 0.2
    done
}
serve() { # [VARIABLE=VALUE...] COMMAND...
    "${isolated[@]}" "$@" >"$dir/log" 2>&1 &
    server=$!
    trap 'kill -KILL $server 2>/dev/null || true; wait $server 2>/dev/null || true' EXIT
}

# It has the KMS key "stele". By default it would look for updates and open a console.
start_minio() {
    serve MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CALLHOME_ENABLE=off MINIO_DOMAIN=localhost \
        MINIO_ROOT_USER="$AWS_ACCESS_KEY_ID" MINIO_ROOT_PASSWORD="$AWS_SECRET_ACCESS_KEY" \
        MINIO_KMS_SECRET_KEY="stele:$(head -c 32 /dev/urandom | base64)" \
        "$bin/minio" server --quiet --address "127.0.0.1:${ports[0]}" data
    wait_for s3 PUT logs
}

# The key whose id is in READER may only read. The bucket "small" has a quota of one byte.
start_garage() {
    cat >"$dir/garage.toml" <<END
metadata_dir = "$dir/meta"
data_dir = "$dir/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:${ports[1]}"
rpc_public_addr = "127.0.0.1:${ports[1]}"
rpc_secret = "$(hex 32)"
[s3_api]
s3_region = "$AWS_REGION"
api_bind_addr = "127.0.0.1:${ports[0]}"
root_domain = ".localhost"
END
    local garage=("${isolated[@]}" RUST_LOG=error "$bin/garage" -c garage.toml) name
    READER=GK$(hex 12)
    export READER
    serve "$bin/garage" -c garage.toml server
    wait_for "${garage[@]}" status
    {
        "${garage[@]}" layout assign -z one -c 10G "$("${garage[@]}" node id -q | cut -d@ -f1)"
        "${garage[@]}" layout apply --version 1
        for name in "$AWS_ACCESS_KEY_ID" "$READER"; do
            "${garage[@]}" key import --yes "$name" "$AWS_SECRET_ACCESS_KEY"
        done
        for name in logs small; do
            "${garage[@]}" bucket create $name
            "${garage[@]}" bucket allow --read --write --key "$AWS_ACCESS_KEY_ID" $name
        done
        "${garage[@]}" bucket allow --read --key "$READER" logs
        "${garage[@]}" bucket set-quotas --max-size 1 small
    } >/dev/null
    wait_for s3 GET logs
}

start_rclone() {
    mkdir "$dir/data/logs"
    serve "$bin/rclone" serve s3 --addr "127.0.0.1:${ports[0]}" \
        --auth-key "$AWS_ACCESS_KEY_ID,$AWS_SECRET_ACCESS_KEY" "$dir/data"
    wait_for s3 GET logs
}

"start_$store"
"${@:3}"
