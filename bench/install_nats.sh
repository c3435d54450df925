#!/usr/bin/env bash
# Builds the pinned NATS server as DIRECTORY/nats-server, unless it is there:  install_nats.sh DIRECTORY
# The source comes from the Go module proxy.
set -euo pipefail
version=v2.15.4
mkdir -p "${1:?usage: install_nats.sh DIRECTORY}"
cd "$1"
[ "$(./nats-server --version 2>/dev/null)" != "nats-server: $version" ] || exit 0
GOBIN=$PWD GOPATH=$PWD/go GOMODCACHE=$PWD/go/mod GOCACHE=$PWD/go/cache GOFLAGS=-modcacherw CGO_ENABLED=0 \
    go install "github.com/nats-io/nats-server/v2@$version" || {
    echo "install_nats.sh: cannot build nats-server $version; it needs Go 1.27 or later and the Go module proxy." \
        "vs_kafka.py --without-nats runs without it." >&2
    exit 1
}
