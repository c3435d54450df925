#!/usr/bin/env bash
# A short run of the fault-injection suite with TLS, SCRAM, ACLs and a quota (docs/dev/chaos.md).
#   test_chaos_secure.sh [DIRECTORY OF THE PROGRAMS]
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
exec "$root/cluster-tests/chaos/run.sh" --programs "${1:-$root/build/bin}" --secure --seed 1 --rate 50 --hold 1 4 \
    --copiers --faults kill-all,pause,partition,replace-disk
