#!/usr/bin/env bash
# Runs checks (docs/dev/tests.md).
#   test.sh              the checks of `make test`
#   test.sh --changed    the checks of `make check`
#   test.sh --full       the checks of `make test-full`
#   test.sh --ci         the checks of `make test` and `make test-full`, in one schedule
#   test.sh --compat     the checks of `make test-compat`
#   test.sh NAME...      only these checks, by the names that the summary shows
#   test.sh ... --list   prints those checks and their commands, and runs nothing
# The selection depends only on the files in the tree.
# shellcheck source=tools/checks.sh
. "$(dirname "${BASH_SOURCE[0]}")/checks.sh"

# `make test` runs these scripts. `make test-full` runs every other script that the third list matches.
manual_scripts=(cluster-tests/manual/test_*.sh)
test_scripts=(cluster-tests/golden/test_*.sh
    cluster-tests/process/test_{steled,cli,cluster,failover,groups,install,demo,oauth}.sh cluster-tests/kafka/test_clients.sh)
full_scripts=()
for script in cluster-tests/process/test_*.sh cluster-tests/kafka/test_*.sh; do
    [[ " ${test_scripts[*]} " == *" $script "* ]] || full_scripts+=("$script")
done

run_tests() { ctest --preset "$1" -j "$jobs" "${@:2}"; }

# Turning -Werror on would compile everything again after `make build`, so `make test` leaves it to `make test-full`.
release_preset=release
check_release-build() { cmake --preset "$release_preset" && make build; }
check_release-sim() { make sim; }
check_release-tools() { make test-programs bench-programs; }
check_pipelines() { tools/pipelines.sh; }
check_tools() { python3 -B -m unittest discover tools/test; }
check_floors() { tools/floors.sh build/release; }

check_dev-build() { build dev; }
check_lint() { tools/lint.sh; }
check_lint-changed() { tools/lint.sh --changed; }
check_few-seeds() {
    build/dev/bin/stele-sim --half-strict --seeds 8 &&
        build/dev/bin/stele-sim --one-node --seeds 40
}

# These tests use real threads, processes, sockets, files or clocks. No other test depends on timing.
host_tests='^(host|bench|cli)_|_vfs$|^storage_log$'
unit_labels=(-LE 'sim|long|bench')

# unit_tests NAME OPTION...: runs the unit tests that the options select, and records when they last passed.
unit_tests() {
    local stamp=build/dev/$1-passed
    touch "$stamp.next" && run_tests dev "${unit_labels[@]}" "${@:2}" && mv "$stamp.next" "$stamp"
}
changed_unit_tests() {
    local pattern
    pattern=$(ctest --test-dir build/dev "${unit_labels[@]}" "${@:2}" --show-only=json-v1 |
        tools/changed_tests.py "build/dev/$1-passed") || return
    [ -z "$pattern" ] || unit_tests "$1" -R "$pattern"
}
check_unit() { unit_tests unit -E "$host_tests"; }
check_unit-host() { unit_tests unit-host -R "$host_tests"; }
check_unit-changed() { changed_unit_tests unit -E "$host_tests" && changed_unit_tests unit-host -R "$host_tests"; }

check_seeds() { run_tests dev -R '^cluster_seeds$' -V; }
check_sim() { run_tests dev -L sim -E '^(cluster_seeds|sim_mutations|sim_scenario_.*_off)$'; }
check_mutations() {
    cluster-tests/sim/test_mutations.sh --quick &&
        run_tests dev -R '^sim_scenario_.*_off$'
}
check_asan-build() { build asan; }
# Long loops over faults and seeds take every fifth case here, and the slowest simulations are left out. `unit` and
# `make test-long` run them all.
check_asan() {
    local slow='^cluster-tests_cluster_(file_loss|forward|frozen|life|repair|transactions|uploads|voters)$'
    slow+='|^(cluster-tests_replicas|coordinator_model|replication_quorum_world)$'
    STELE_TEST_STRIDE=5 run_tests asan -LE 'sim|long|fuzz' -E "$host_tests|$slow"
}
check_asan-host() { run_tests asan -LE 'sim|long|fuzz' -R "$host_tests"; }
check_fuzz() { run_tests asan -L fuzz; }
check_tsan-build() {
    local programs
    mapfile -t programs < <(basename -s .c host/test/test_*.c | sed 's/^test_/host_/')
    build tsan steled stele "${programs[@]}" cluster-tests_vfs
}
check_tsan() {
    local name status=0
    # TSan cannot start a thread in the child of a process with threads.
    run_tests tsan -R '^host_|_vfs' -E '^host_client_fork$' || status=1
    for name in shards http listeners failover; do
        "cluster-tests/process/test_$name.sh" "$PWD/build/tsan/bin" || { echo "FAILED: test_$name.sh" && status=1; }
    done
    return $status
}

# The checks that build the programs which check $1 uses.
prerequisites_of() {
    case $1 in
    */test_hunt.sh) echo dev-build ;;
    */test_readme.sh) echo release-sim dev-build ;;
    *.sh) [[ " ${test_scripts[*]} ${manual_scripts[*]} " == *" $1 "* ]] && echo release-build || echo release-tools ;;
    release-sim | floors) echo release-build ;;
    release-tools) echo release-sim ;;
    lint* | unit* | *seeds | sim | mutations) echo dev-build ;;
    asan | asan-host | fuzz) echo asan-build ;;
    tsan) echo tsan-build ;;
    esac
}

# How a check shares the machine:
#   script     mostly waits, so several run side by side, each in a network namespace of its own
#   computing  depends on no timing and opens no port. It runs beside the others under SCHED_IDLE, which every other
#              process preempts at once
#   serial     only computing checks run beside it; also a script with the line "# Runs beside no script: REASON"
#   alone      nothing runs beside it: a script with the line "# Runs alone: REASON"
kind_of() {
    case $1 in
    *.sh)
        if grep -q '^# Runs alone: ' "$1"; then
            echo alone
        elif grep -q '^# Runs beside no script: ' "$1"; then
            echo serial
        else
            echo script
        fi
        ;;
    *-build | release-* | pipelines | tools | floors | lint* | unit | asan | *seeds | sim | mutations) echo computing ;;
    *) echo serial ;;
    esac
}

# Without the right to create namespaces, the scripts would take each other's ports, and run one at a time.
if unshare --net ip link set lo up 2>/dev/null; then
    lanes=${STELE_LANES:-$jobs}
    # shellcheck disable=SC2016 # the inner shell expands it
    run_script() { STELE_OUTER_NET=/proc/$$/ns/net unshare --net bash -c 'ip link set lo up && exec "$0"' "$1"; }
else
    lanes=1
    run_script() { "$1"; }
fi
run_computing() { chrt --idle --pid 0 "$BASHPID" && "check_$1"; }
run_alone() { if [[ $1 == *.sh ]]; then "$1"; else "check_$1"; fi; }
run_serial() { run_alone "$1"; }

waiting=()
declare -A kinds prerequisites is_blocked
# Queues a check once, after its prerequisites.
enqueue() {
    local first
    [ -z "${kinds[$1]:-}" ] || return 0
    kinds[$1]=$(kind_of "$1") prerequisites[$1]=$(prerequisites_of "$1")
    for first in ${prerequisites[$1]}; do enqueue "$first"; done
    waiting+=("$1")
}

may_start() {
    local name
    local -A count=([script]=0 [computing]=0 [serial]=0 [alone]=0)
    for name in ${prerequisites[$1]}; do
        [[ " ${waiting[*]} ${running[*]} " != *" $name "* ]] || return 1
    done
    for name in "${running[@]}"; do count[${kinds[$name]}]=$((count[${kinds[$name]}] + 1)); done
    [ "${count[alone]}" -eq 0 ] || return 1
    case ${kinds[$1]} in
    script) [[ ${count[serial]} -eq 0 && ${count[script]} -lt $lanes ]] ;;
    # Each uses every core, except at its start and its end. A second one fills those gaps when no script does, but it
    # does not delay the build that the scripts wait for.
    computing)
        [[ ${count[computing]} -lt $((count[script] + count[serial] > 0 ? 1 : 2)) &&
            " ${running[*]} " != *' release-build '* ]]
        ;;
    # Some call make, which must not meet another build in build/release.
    serial) [[ $((count[script] + count[serial])) -eq 0 && " ${waiting[*]} ${running[*]}" != *' release-'* ]] ;;
    alone) [ ${#running[@]} -eq 0 ] ;;
    esac
}

has_failed_prerequisite() {
    local name
    for name in ${prerequisites[$1]}; do
        [[ " ${failures[*]} " != *" $name "* && -z ${is_blocked[$name]:-} ]] || return 0
    done
    return 1
}

# Starts the first waiting check that may start, in the order of the kinds below. If a build has failed, the checks that
# need it would test stale programs, and do not run.
start_next() {
    local i name wanted
    for wanted in script serial computing alone; do
        for i in "${!waiting[@]}"; do
            name=${waiting[i]}
            if [ "${kinds[$name]}" != $wanted ] || ! may_start "$name"; then continue; fi
            unset "waiting[i]"
            if has_failed_prerequisite "$name"; then
                is_blocked[$name]=1
            else
                start "$name" "run_$wanted" "$name"
            fi
            return 0
        done
    done
    return 1
}

# Builds come first, so that no check waits for one.
test_checks=(release-build dev-build pipelines floors "${test_scripts[@]}" "${manual_scripts[@]}" unit-host unit few-seeds)
full_checks=(release-tools "${full_scripts[@]}" tsan-build asan-build tsan asan-host fuzz seeds sim mutations tools lint asan)
arguments=() only_lists=false
for argument; do
    if [ "$argument" = --list ]; then only_lists=true; else arguments+=("$argument"); fi
done
set -- "${arguments[@]}"
case "$*" in
'') names=("${test_checks[@]}") ;;
--changed) names=(unit-changed few-seeds lint-changed) ;;
--full) names=("${full_checks[@]}") release_preset=release-checked ;;
--ci) names=(release-tools dev-build tsan-build asan-build "${test_checks[@]}" "${full_checks[@]}") release_preset=release-checked ;;
--compat) names=(cluster-tests/compat/test_librdkafka.sh cluster-tests/compat/test_*.sh) ;; # the longest first
*) names=("$@") ;;
esac
for name in "${names[@]}"; do
    [[ $name == *.sh && -f $name ]] || declare -F -- "check_$name" >/dev/null ||
        { echo "test.sh: there is no check '$name'" >&2 && exit 2; }
    enqueue "$name"
done
if $only_lists; then
    for name in "${waiting[@]}"; do
        echo "$name"
        [[ $name == *.sh ]] || declare -f "check_$name" | sed '1,2d; $d'
    done
    exit
fi
while [ $((${#waiting[@]} + ${#running[@]})) -gt 0 ]; do
    start_next || wait_for_one
done
summary
