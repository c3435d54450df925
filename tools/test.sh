#!/usr/bin/env bash
# Runs checks (docs/dev/tests.md).
#   test.sh              the checks of `make test`
#   test.sh --changed    the checks of `make check`
#   test.sh --full       the checks of `make test-full`
#   test.sh --compat     the checks of `make test-compat`
#   test.sh NAME...      only these checks, by the names that the summary shows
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

check_release-build() { cmake --preset release-checked && make sim; }
check_release-tools() { make test-programs bench-programs; }
check_pipelines() { tools/pipelines.sh; }
check_floors() { tools/floors.sh build/release; }

check_dev-build() { build dev unit_programs sim_cluster sim_log_crash; } # test_readme.sh runs the last
check_lint() { tools/lint.sh; }
check_lint-changed() { tools/lint.sh --changed; }
check_few-seeds() {
    build/dev/bin/stele-sim --half-strict --seeds 8 &&
        build/dev/bin/stele-sim --one-node --seeds 40
}

unit_labels=(-LE 'sim|long|bench')
unit_stamp=build/dev/unit-passed
check_unit() {
    touch "$unit_stamp.next" && run_tests dev "${unit_labels[@]}" "$@" && mv "$unit_stamp.next" "$unit_stamp"
}
check_unit-changed() {
    local pattern
    pattern=$(ctest --test-dir build/dev "${unit_labels[@]}" --show-only=json-v1 |
        tools/changed_tests.py "$unit_stamp") || return
    [ -z "$pattern" ] || check_unit -R "$pattern"
}

# A number from the id of the last commit that changed the core. Outside a clone it is 0.
core_commit=$(git log -1 --format=%H -- base proto storage replication coordinator node client doctor \
    ':!*/test/*' ':!*/examples/*' ':!*/CMakeLists.txt' 2>/dev/null)
core_number=$((16#0${core_commit:0:7}))
# With STELE_ONE_THIRD=1, that number chooses a third of the mutations and of the fuzzers.
third=${STELE_ONE_THIRD:+$((core_number % 3))}

check_sim-build() { build dev; }
check_seeds() { run_tests dev -R '^cluster_seeds$' -V; }
check_sim() { run_tests dev -L sim -E '^(cluster_seeds|sim_mutations)$'; }
check_mutations() { cluster-tests/sim/test_mutations.sh --quick ${third:+--third "$third"}; }
check_asan-build() { build asan; }
check_asan() { run_tests asan -LE 'sim|long|fuzz'; }
check_fuzz() { run_tests asan -L fuzz ${third:+-I "$((third + 1)),,3"}; }
check_tsan-build() {
    local host_tests
    mapfile -t host_tests < <(basename -s .c host/test/test_*.c | sed 's/^test_/host_/')
    build tsan steled stele "${host_tests[@]}" cluster-tests_vfs
}
check_tsan() {
    local name status=0
    run_tests tsan -R '^host_|_vfs' || status=1
    for name in shards http listeners failover; do
        "cluster-tests/process/test_$name.sh" "$PWD/build/tsan/bin" || { echo "FAILED: test_$name.sh" && status=1; }
    done
    return $status
}

# The check that builds the programs which check $1 uses.
prerequisite() {
    case $1 in
    */test_hunt.sh) echo dev-build ;;
    *.sh) [[ " ${test_scripts[*]} ${manual_scripts[*]} " == *" $1 "* ]] && echo release-build || echo release-tools ;;
    release-tools | floors) echo release-build ;;
    lint* | unit* | few-seeds) echo dev-build ;;
    seeds | sim | mutations) echo sim-build ;;
    asan | fuzz) echo asan-build ;;
    tsan) echo tsan-build ;;
    esac
}

# How a check shares the machine:
#   script     mostly waits, so several run side by side, each in a network namespace of its own
#   computing  depends on no timing and opens no port. One at a time runs beside the scripts, under SCHED_IDLE, which
#              every other process preempts at once
#   alone      the rest, and a script with the line "# Runs alone: REASON"
kind_of() {
    case $1 in
    *.sh) if grep -q '^# Runs alone: ' "$1"; then echo alone; else echo script; fi ;;
    *-build | release-tools | pipelines | floors | lint* | *seeds | sim | mutations) echo computing ;;
    *) echo alone ;;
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

waiting=()
declare -A kinds prerequisites is_blocked
# Queues a check once, after its prerequisite.
enqueue() {
    [ -z "${kinds[$1]:-}" ] || return 0
    kinds[$1]=$(kind_of "$1") prerequisites[$1]=$(prerequisite "$1")
    [ -z "${prerequisites[$1]}" ] || enqueue "${prerequisites[$1]}"
    waiting+=("$1")
}

may_start() {
    local name same=0 limit=1
    [[ -z ${prerequisites[$1]} || " ${waiting[*]} ${running[*]} " != *" ${prerequisites[$1]} "* ]] || return 1
    for name in "${running[@]}"; do
        [[ ${kinds[$name]} != alone && ${kinds[$1]} != alone ]] || return 1
        [ "${kinds[$name]}" != "${kinds[$1]}" ] || same=$((same + 1))
    done
    [ "${kinds[$1]}" != script ] || limit=$lanes
    [ $same -lt "$limit" ]
}

# Starts the first waiting check that may start. A check that runs alone goes last, when nothing else can start. If a
# build has failed, the checks that need it would test stale programs, and do not run.
start_next() {
    local i name first wanted
    for wanted in 'script|computing' alone; do
        for i in "${!waiting[@]}"; do
            name=${waiting[i]} first=${prerequisites[${waiting[i]}]}
            if ! [[ ${kinds[$name]} =~ $wanted ]] || ! may_start "$name"; then continue; fi
            unset "waiting[i]"
            if [[ -n $first && (" ${failures[*]} " == *" $first "* || -n ${is_blocked[$first]:-}) ]]; then
                is_blocked[$name]=1
            else
                start "$name" "run_${kinds[$name]}" "$name"
            fi
            return 0
        done
    done
    return 1
}

case "$*" in
'') names=(pipelines floors dev-build "${test_scripts[@]}" unit few-seeds "${manual_scripts[@]}") ;;
--changed) names=(unit-changed few-seeds lint-changed) ;;
--full) names=(release-tools "${full_scripts[@]}" asan-build tsan-build lint seeds mutations sim asan tsan fuzz) ;;
--compat) names=(cluster-tests/compat/test_librdkafka.sh cluster-tests/compat/test_*.sh) ;; # the longest first
*) names=("$@") ;;
esac
for name in "${names[@]}"; do
    [[ $name == *.sh && -f $name ]] || declare -F -- "check_$name" >/dev/null ||
        { echo "test.sh: there is no check '$name'" >&2 && exit 2; }
    enqueue "$name"
done
while [ $((${#waiting[@]} + ${#running[@]})) -gt 0 ]; do
    start_next || wait_for_one
done
summary
