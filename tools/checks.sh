# shellcheck shell=bash
# Sourced by test.sh and queue.sh: runs checks, keeps their output in build/logs, and prints the summary.
# STELE_SKIPS_FAIL=1 turns a skipped check into a failure, unless Maven Central is unreachable.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
PATH=$PWD/build/toolchain/bin:$PATH
jobs=$(nproc)
passed=0 unexcused=0 failures=() skips=() results=()
declare -A running=() # the name of each check that runs, by process id
work=$(mktemp -d)
trap 'for pid in $(jobs -p); do kill -- "-$pid" 2>/dev/null; done; rm -rf "$work"' EXIT
began=$SECONDS
mkdir -p build/logs

log_of() { echo "build/logs/${1//\//_}.log"; }

# timed FILE LOG COMMAND...: runs the command, and writes its status, seconds and CPU seconds to FILE. The CPU time is
# that of the processes which the command has waited for.
timed() {
    local TIMEFORMAT='%0R %0U %0S' status wall user system
    { time "${@:3}" >"$2" 2>&1; } 2>"$1.times"
    status=$?
    read -r wall user system < <(tail -n 1 "$1.times")
    echo "$status $wall $((user + system))" >"$1"
}

# record NAME STATUS SECONDS CPU_SECONDS: status 0 passes, 77 is a skip (the last line of the log says why), any other
# fails.
record() {
    local name=$1 result reason
    case $2 in
    0) result=ok passed=$((passed + 1)) ;;
    77)
        result=skip reason=$(tail -n 1 "$(log_of "$name")")
        skips+=("$name: $reason")
        [[ $reason == 'Maven Central does not answer'* ]] || unexcused=$((unexcused + 1))
        ;;
    *) result=FAIL failures+=("$name") ;;
    esac
    results+=("$(printf '%-4s %5d s %5d s CPU  %s' "$result" "$3" "$4" "$name")")
    echo "${results[-1]}"
}

# start NAME COMMAND...: starts a check. wait_for_one records it.
start() {
    set -m # A process group of its own lets the EXIT trap stop its children too.
    timed "$work/${1//\//_}.result" "$(log_of "$1")" "${@:2}" </dev/null &
    running[$!]=$1
    set +m
}

# Waits until one of the running checks has ended, and records it.
wait_for_one() {
    local pid name status=1 seconds=0 cpu=0
    # `wait -n` overlooks a process that had ended before the call, so the results are looked for first.
    while :; do
        for pid in "${!running[@]}"; do
            name=${running[$pid]}
            if [ -s "$work/${name//\//_}.result" ] || ! kill -0 "$pid" 2>/dev/null; then break 2; fi
        done
        wait -n "${!running[@]}" 2>/dev/null
    done
    wait "$pid" 2>/dev/null
    unset "running[$pid]"
    read -r status seconds cpu <"$work/${name//\//_}.result"
    record "$name" "$status" "$seconds" "$cpu"
}

# check NAME COMMAND...: runs a check while no other does.
check() { start "$@" && wait_for_one; }

# build PRESET [TARGET...]: without targets, builds those that CMakePresets.json names for the preset.
build() { cmake --preset "$1" && cmake --build --preset "$1" -j "$jobs" ${2:+--target "${@:2}"}; }

# excerpt LOG BYTES: the first errors and the end of a log, without the progress lines of CMake, Ninja and CTest.
excerpt() {
    grep -avE '^\[[0-9]+/[0-9]+\] |^-- |^ +Start +[0-9]+: |Test +#[0-9]+: .* Passed |^\[ +(RUN|OK) +\]|^$' "$1" |
        cut -c 1-240 >"$work/excerpt"
    if [ "$(wc -c <"$work/excerpt")" -le "$2" ]; then
        cat "$work/excerpt"
        return
    fi
    grep -aE -m 4 -A 4 'error:|ERROR|FAILED|WARNING: Thread|\*\*\*|[Aa]ssert|^seed [0-9]+ failed' "$work/excerpt" |
        head -c $(($2 / 3)) # early reader
    printf '\n[...]\n'
    tail -c $(($2 * 2 / 3)) "$work/excerpt" | tail -n +2
}

# Prints the time of each check. The failures come last, in about 4 kB, because CI keeps only the end of the output.
# Returns the status of the run.
summary() {
    local name
    printf '\n=== summary\n'
    printf '%s\n' "${results[@]}"
    for name in "${failures[@]}"; do
        printf '\n=== %s failed; full output in %s\n' "$name" "$(log_of "$name")"
        excerpt "$(log_of "$name")" $((4000 / ${#failures[@]}))
    done
    [ ${#skips[@]} -eq 0 ] || printf 'skipped %s\n' "${skips[@]}"
    echo "$passed passed, ${#failures[@]} failed, ${#skips[@]} skipped in $((SECONDS - began)) s"
    [ ${#failures[@]} -eq 0 ] && { [ $unexcused -eq 0 ] || [ -z "${STELE_SKIPS_FAIL:-}" ]; }
}
