#!/usr/bin/env bash
# Proves the checker on real nodes: with a guard switched off (docs/dev/simulator.md), a run must find that guard's anomaly,
# and the same run must pass with all guards on. Builds what it needs with the dev preset.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
[ -f build/dev/build.ninja ] || cmake --preset dev >/dev/null
cmake --build build/dev --target steled stele stele_shared
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

run() { # GUARD OPTION...: sets `status`
    status=0
    STELE_MUTATION=$1 cluster-tests/chaos/run.sh --programs build/dev/bin \
        --copiers --seed 1 --rate 30 "${@:2}" | tee "$work/output" || status=$?
    [ "$status" != 77 ] || exit 77
}

prove() { # GUARD ANOMALY OPTION...
    run "$1" --out "$work/$1" "${@:3}"
    if [ "$status" != 1 ] || ! grep -qE "^FAILED: [0-9]+ $2," "$work/output"; then
        echo "without guard M$1, the checker found no anomaly of the kind '$2'" && exit 1
    fi
    run 0 "${@:3}"
    [ "$status" = 0 ] || { echo "the run for M$1 fails with all guards on" && exit 1; }
}

prove 30 lost --faults clock-ahead --target leader --hold 4 4
prove 60 'lost commit' --faults partition --target coordinator --hold 8 8
echo "the checker noticed both guards"
