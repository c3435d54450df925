#!/usr/bin/env bash
# Runs a command that downloads something for a test:  download.sh LOCK_FILE COMMAND...
# Tests run side by side, so the command holds the lock. It runs in the network namespace of tools/test.sh, because a
# test's own namespace has only loopback.
set -euo pipefail
mkdir -p "$(dirname "$1")"
outer=()
[ -z "${STELE_OUTER_NET:-}" ] || outer=(nsenter "--net=$STELE_OUTER_NET")
STELE_DOWNLOADING=1 exec flock "$1" "${outer[@]}" "${@:2}"
