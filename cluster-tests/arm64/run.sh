#!/usr/bin/env bash
# Tests the static arm64 build on an amd64 machine, under qemu-user:  run.sh [unit] [golden] [seeds] [cluster]
# TESTS is a regular expression that chooses unit tests. Emulation shows the compiler's and the instruction set's
# differences, but not the weaker memory ordering of a real CPU.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../deploy/dist/common.sh"
[ "$native" = amd64 ] || { echo "needs an amd64 machine; on arm64, run make test" && exit 77; }
[ $# -gt 0 ] || set -- unit golden seeds cluster
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$root"

# build ARCHITECTURE [TARGET...]: the tests link the same objects as the released programs.
build() {
    choose "$1"
    "$scripts/programs.sh" "$arch"
    quietly cmake -B "$cache/stele" -DSTELE_BUILD_TESTS=ON
    [ $# = 1 ] || quietly cmake --build "$cache/stele" --target "${@:2}"
}

# isolated COMMAND...: as root, it gets a network namespace of its own, because the golden clusters have fixed ports.
isolated() {
    if unshare --net true 2>/dev/null; then unshare --net bash -c 'ip link set lo up && exec "$@"' - "$@"; else "$@"; fi
}

check_unit() {
    local names
    mapfile -t names < <(ctest --test-dir "$cache/stele" -L unit -R "${TESTS:-.}" -N | awk '/Test +#/ {print $3}' |
        grep -Fx -f <(ninja -C "$cache/stele" -t targets all | sed -n 's|^bin/\([^:]*\):.*|\1|p'))
    [ ${#names[@]} -gt 0 ] || die "no unit test matches '${TESTS:-}'"
    build arm64 "${names[@]}"
    export STELE_TEST_STRIDE=${STELE_TEST_STRIDE:-5}
    export STELE_TEST_LAUNCHERS=$work # some tests start steled, which only its launcher can run
    isolated ctest --test-dir "$cache/stele" -j "$(nproc)" --output-on-failure \
        -R "^($(IFS='|' && echo "${names[*]}"))\$"
}

check_golden() {
    local script cpu
    for script in cluster-tests/golden/test_*.sh; do isolated "$script" "$work"; done
    # ISA-L chooses its CRC code by the CPU.
    mkdir -p "$work/golden"
    tar -C "$work/golden" --zstd -xf cluster-tests/golden/v0.6-level7.tar.zst
    for cpu in cortex-a53 cortex-a72 neoverse-n1; do
        quietly "${emulator[@]}" -cpu "$cpu" "$programs/stele" dump --verify "$work/golden/clean"
    done
}

check_seeds() {
    local run words
    build amd64 sim_cluster
    local reference=$programs/stele-sim
    build arm64 sim_cluster
    for run in '--seed '{1..3} '--strict --seed '{4,5} --{mirror,tier}' faults --seed 6' '--one-node --seed '{7,8}; do
        read -ra words <<<"$run"
        "$reference" "${words[@]}" >"$work/amd64"
        "${emulator[@]}" "$programs/stele-sim" "${words[@]}" >"$work/arm64"
        grep hash "$work/amd64" >"$work/expected" || die "stele-sim $run prints no hash of its trace"
        grep hash "$work/arm64" | diff "$work/expected" - || die "stele-sim $run has another trace on arm64"
        echo "the same on both: $run: $(cut -d ' ' -f 3- "$work/expected")"
    done
}

check_cluster() {
    "$scripts/programs.sh" amd64
    isolated cluster-tests/chaos/python.sh cluster-tests/arm64/mixed.py \
        "$(choose amd64 && echo "$programs")" "$work"
}

build arm64
for program in steled stele; do
    printf '#!/bin/sh\nexec %s %s "$@"\n' "${emulator[0]}" "$programs/$program" >"$work/$program"
    chmod +x "$work/$program"
done
for check; do
    [ "$(type -t "check_$check")" = function ] || die "the checks are unit, golden, seeds and cluster, not '$check'"
    "check_$check"
    echo "ok: $check on arm64"
done
