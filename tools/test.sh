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
manual_scripts=(cluster-tests/manual/test_*.sh) # last, because one of them uses the dev build too
test_scripts=(cluster-tests/golden/test_*.sh
    cluster-tests/process/test_{steled,cli,cluster,failover,groups,install,demo}.sh cluster-tests/kafka/test_clients.sh)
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

check_sim-build() { build dev; }
check_seeds() { run_tests dev -R '^cluster_seeds$' -V; }
check_sim() { run_tests dev -L sim -E '^cluster_seeds$'; }
check_asan-build() { build asan; }
check_asan() { run_tests asan -LE 'sim|long|fuzz'; }
check_fuzz() { run_tests asan -L fuzz; }
check_tsan() {
    local name status=0 host_tests
    mapfile -t host_tests < <(basename -s .c host/test/test_*.c | sed 's/^test_/host_/')
    build tsan steled stele "${host_tests[@]}" cluster-tests_vfs || return
    run_tests tsan -R '^host_|_vfs' || status=1
    for name in shards http listeners failover; do
        "cluster-tests/process/test_$name.sh" "$PWD/build/tsan/bin" || { echo "FAILED: test_$name.sh" && status=1; }
    done
    return $status
}

# The check that builds the programs which check $1 uses.
prerequisite() {
    case $1 in
    *.sh) [[ " ${test_scripts[*]} ${manual_scripts[*]} " == *" $1 "* ]] && echo release-build || echo release-tools ;;
    release-tools | floors) echo release-build ;;
    lint* | unit* | few-seeds) echo dev-build ;;
    seeds | sim) echo sim-build ;;
    asan | fuzz) echo asan-build ;;
    esac
}

# run NAME [background]: runs a check once, after its prerequisite. If that build failed, the check would test stale
# programs and does not run.
declare -A has_run is_blocked
run() {
    local name=$1 first
    [ -z "${has_run[$name]:-}" ] || return 0
    has_run[$name]=1
    first=$(prerequisite "$name")
    if [ -n "$first" ]; then
        run "$first"
        [[ " ${failures[*]} " != *" $first "* && -z ${is_blocked[$first]:-} ]] || { is_blocked[$name]=1 && return 0; }
    fi
    case $name in
    *.sh) check "$name" "$name" ;;
    *) if [ -n "${2:-}" ]; then start_in_background "$name" "check_$name"; else check "$name" "check_$name"; fi ;;
    esac
}

spare=() # checks that may start early, when the one in the background has ended
case "$*" in
'') names=(pipelines floors dev-build "${test_scripts[@]}" unit few-seeds "${manual_scripts[@]}") ;;
--changed) names=(unit-changed few-seeds lint-changed) ;;
--full) names=(release-tools seeds "${full_scripts[@]}" sim lint asan tsan fuzz) spare=(asan-build lint) ;;
--compat) names=(cluster-tests/compat/test_*.sh) ;;
*) names=("$@") ;;
esac
for name in "${names[@]}"; do
    [[ $name == *.sh && -f $name ]] || declare -F -- "check_$name" >/dev/null ||
        { echo "test.sh: there is no check '$name'" >&2 && exit 2; }
done
for name in "${names[@]}"; do
    # The scripts mostly wait, so checks that only compute use the idle cores meanwhile. Nothing else runs side by side.
    if [[ $name != *.sh ]]; then
        wait_for_background
    elif [ ${#spare[@]} -gt 0 ] && has_background_ended; then
        wait_for_background
        run "${spare[0]}" background
        spare=("${spare[@]:1}")
    fi
    case $name in
    seeds | dev-build) run "$name" background ;;
    *) run "$name" ;;
    esac
done
summary
