#!/usr/bin/env bash
# The checks that are too long for CI (docs/dev/tests.md). Stop it at any time; the next run continues.
#   test-long.sh [NAME...]            runs those that have not passed at this commit; NAME also selects NAME-*
#   test-long.sh --again [NAME...]    also runs those that have
#   test-long.sh --list [NAME...]     prints the queue, and the commit at which each check last passed
# shellcheck source=tools/queue.sh
. "$(dirname "${BASH_SOURCE[0]}")/queue.sh"

# built PRESET COMMAND...
built() { build "$1" && "${@:2}"; }

# run_fuzzer PROGRAM: for ten CPU minutes, on the committed corpus and on what it found before, in build/fuzz/corpus.
run_fuzzer() {
    local corpora
    build fuzz "$1" || return 1
    ctest --test-dir build/fuzz -R "^$1\$" --show-only=json-v1 | python3 -c '
import json, sys
(test,) = json.load(sys.stdin)["tests"]
print(*(word for word in test["command"][1:] if not word.startswith("-")), sep="\n")' >"$work/corpora" || return 1
    mapfile -t corpora <"$work/corpora"
    for_cpu_seconds $((6 * percent)) fuzz_round "$1"
}

# fuzz_round PROGRAM CPU_SECONDS: on the caller's `corpora`. libFuzzer's limit is elapsed time, so it may get less.
fuzz_round() {
    seq "$jobs" | ASAN_OPTIONS=detect_leaks=1 xargs -P "$jobs" -I {} "build/fuzz/bin/$1" -verbosity=0 -timeout=10 \
        -max_total_time=$((($2 + jobs - 1) / jobs)) -rss_limit_mb=2048 -artifact_prefix=build/fuzz/ \
        -print_final_stats=1 "${corpora[@]}"
}

# Ten stretches of seeds that `make test-full` does not reach, about 100,000 crashes each.
run_crashes() {
    seq 1 10 | xargs -P "$jobs" -I N bash -o pipefail -c "build/dev/bin/sim_log_crash --seed N0000 --runs $((1900 * percent / 100)) | tail -n 3"
}

# run_seeds PRESET FIRST COUNT OPTION...
run_seeds() {
    build "$1" sim_cluster && "build/$1/bin/stele-sim" "${@:4}" --seed "$2" --seeds $((($3 * percent + 99) / 100))
}

run_compat() { tools/deps.sh compat && STELE_SKIPS_FAIL=1 tools/test.sh "$1"; }

run_valgrind() {
    ctest --test-dir build/dev -L unit --show-only=json-v1 | python3 -c '
import json, os, sys
for test in json.load(sys.stdin)["tests"]:
    if os.path.basename(test["command"][0]) == test["name"]:
        print("\t".join(test["command"]))' >"$work/units" || return 1
    export work STELE_TEST_STRIDE=5
    # host_vfs_posix forks children that exit without freeing. The tests of the map guard resume a read after SIGBUS,
    # which needs the registers as they were at the fault.
    xargs -d '\n' -P "$jobs" -n 1 bash -c '
        IFS=$'"'\\t'"' read -r -a words <<<"$0"
        name=$(basename "${words[0]}") more=(--leak-check=full --errors-for-leak-kinds=definite)
        [ "$name" != host_vfs_posix ] || more=(--leak-check=no)
        case $name in *_vfs* | host_thread) more+=(--vex-iropt-register-updates=allregs-at-mem-access) ;; esac
        more+=(--suppressions=tools/valgrind.supp)
        timeout 900 valgrind -q --error-exitcode=9 "${more[@]}" "${words[@]}" >"$work/$name" 2>&1 && exit 0
        echo "$name: $?"; tail -n 30 "$work/$name"; echo "$name" >>"$work/bad"; exit 1' <"$work/units" && return 0
    echo "failed under valgrind: $(paste -sd " " "$work/bad")"
    return 1
}

# A stop loses the work of the running check, so long ones are split. The bulk of seeds and fuzzing comes last.
add analyzer built dev tools/lint.sh --analyze-all
add asan built asan ctest --preset asan -j "$jobs" -LE 'sim|long|fuzz'
add mutations built dev cluster-tests/sim/test_mutations.sh
add simulators built dev ctest --preset dev -j "$jobs" -L long -E '^sim_mutations_long$'
add pauses built dev env STELE_PAUSE_SECONDS=125 cluster-tests/process/test_pauses.sh "$PWD/build/dev/bin"
add year built dev cluster-tests/process/year.sh "$PWD/build/dev/bin" --days $((28 + 337 * percent / 100))
add chaos-plain make -s chaos
add chaos-secure make -s chaos ARGS=--secure
for shape in controllers 64-shards 128-mib; do add "chaos-$shape" env STELE_SHAPE=$shape make -s chaos; done
add chaos-controller-links env STELE_SHAPE=controllers make -s chaos \
    ARGS="--seed 1 --target controller --faults mtu-black-hole,one-way-partition"
for segments in 10000 100000; do
    add "old-node-$segments" built dev env SEGMENTS=$segments cluster-tests/chaos/python.sh cluster-tests/chaos/old_node.py build/dev/bin
done
add power-cuts built dev env CUTS=$((5 + 45 * percent / 100)) cluster-tests/chaos/python.sh cluster-tests/chaos/power_cuts.py build/dev/bin
add chaos-guards cluster-tests/chaos/test_guards.sh
for script in cluster-tests/compat/test_*.sh; do
    add "compat-$(basename "${script#*/test_}" .sh)" run_compat "$script"
done
add kafka-tests make -s test-kafka
add package deploy/test_package.sh
add dist make -s test-dist
add arm64 make -s test-arm64
add dockerfile deploy/dist/test_dockerfile.sh
add compose deploy/test.sh
add kafka-image deploy/test_kafka_image.sh
add kubernetes make -s test-kubernetes
add chroot-test deploy/test_chroot.sh test-root
add chroot-dist deploy/test_chroot.sh dist-root
add valgrind built dev run_valgrind
add crashes built dev run_crashes
add seeds-asan-cluster run_seeds asan 2000000 100 --half-strict
add seeds-asan-one-node run_seeds asan 2000000 1000 --one-node
add seeds-asan-mirror run_seeds asan 2000000 100 --mirror faults
add seeds-asan-tier run_seeds asan 2000000 100 --tier faults
add seeds-one-node run_seeds dev 1000000 20000 --one-node
add seeds-gray run_seeds dev 1000000 1000 --gray
add seeds-power run_seeds dev 1000000 2000 --config cluster-tests/sim/power.conf
add seeds-mirror run_seeds dev 1000000 2000 --mirror faults
add seeds-tier run_seeds dev 1000000 1000 --tier faults
add seeds-restore run_seeds dev 1000000 1000 --tier restore
for source in $(git grep -oP '^ *stele_fuzz\(\K\S+(?=\.c)' -- '*/CMakeLists.txt'); do
    add "fuzz-${source%%/*}-${source##*fuzz_}" run_fuzzer "fuzz_${source%%/*}_${source##*fuzz_}"
done
for part in {0..19}; do add "seeds-cluster-$part" run_seeds dev $((1000000 + part * 1000)) 1000 --half-strict; done

run_queue "$@"
