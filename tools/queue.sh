# shellcheck shell=bash
# Sourced by test-long.sh: a queue of checks that can be stopped and continued, also at a later commit.
# Each finished check appends "NAME RESULT VERSION DATE" to a file that outlives `make clean`.
# shellcheck source=tools/checks.sh
. "$(dirname "${BASH_SOURCE[0]}")/checks.sh"
history_file=${STELE_LONG_HISTORY:-$(git rev-parse --git-common-dir)/stele-long-checks} || exit
percent=${STELE_LONG_PERCENT:-100}
[[ $percent =~ ^([1-9][0-9]?|100)$ ]] || { echo "STELE_LONG_PERCENT must be from 1 to 100" >&2 && exit 2; }
names=()
declare -A commands last_turn last_result last_version last_pass

# add NAME COMMAND...
add() { names+=("$1") commands[$1]=$(printf '%q ' "${@:2}"); }

# for_cpu_seconds TOTAL COMMAND...: runs the command, with the missing CPU seconds as its last argument, until it has
# used the total. Fails if the command does, or if 20 rounds are not enough.
for_cpu_seconds() (
    local left=$1 self=$BASHPID
    for _ in {1..20}; do
        "${@:2}" "$left" || return
        # Fields 16 and 17 are the user and system time of the children.
        left=$(($1 - $(awk '{print $16 + $17}' "/proc/$self/stat") / $(getconf CLK_TCK)))
        [ "$left" -gt 0 ] || return 0
    done
    echo "the check still lacks $left of its $1 CPU seconds; run it on a less busy machine"
    return 1
)

# What a check would test now: the commit, with marks for a shortened run and for uncommitted changes.
current_version() {
    local version
    version=$(git rev-parse --short=12 HEAD)
    [ "$percent" = 100 ] || version+="/$percent%"
    [ -z "$(git status --porcelain)" ] || version+=+changes
    echo "$version"
}

read_history() {
    local name result version day turn=0
    [ -f "$history_file" ] || return 0
    while read -r name result version day; do
        [ -n "$day" ] || continue
        last_turn[$name]=$((++turn)) last_result[$name]=$result last_version[$name]=$version
        [ "$result" != ok ] || last_pass[$name]="passed at $version on $day"
    done <"$history_file"
}

# in_turn NAME...: prints first those that never ran, then the one whose last run is oldest. A check that keeps
# failing therefore holds up no other.
in_turn() {
    local name
    for name; do echo "${last_turn[$name]:-0} $name"; done | sort --stable --numeric-sort | cut -d ' ' -f 2
}

print_status() {
    local name latest
    read_history
    for name in $(in_turn "$@"); do
        latest=
        [ "${last_result[$name]:-ok}" = ok ] || latest="; last run: ${last_result[$name]} at ${last_version[$name]}"
        printf '%-36s %s\n' "$name" "${last_pass[$name]:-never passed}$latest"
    done
}

# run_queue [--list | --again] [NAME...]: a name also selects the checks NAME-*. Returns the status of the run.
run_queue() {
    local mode='' selected=("${names[@]}") wanted name version status
    case ${1:-} in --list | --again) mode=$1 && shift ;; esac
    [ $# -eq 0 ] || selected=()
    for wanted; do
        [[ " ${names[*]} " == *" $wanted"[\ -]* ]] ||
            { echo "there is no check '$wanted'; --list names them" >&2 && return 2; }
    done
    for name in "${names[@]}"; do
        for wanted; do [[ $name- != "$wanted"-* ]] || { selected+=("$name") && break; }; done
    done
    [ "$mode" != --list ] || { print_status "${selected[@]}" && return; }

    touch "$history_file" || return
    read_history
    for name in $(in_turn "${selected[@]}"); do
        version=$(current_version)
        [[ $mode == --again || $version == *+changes ||
            "${last_result[$name]:-} ${last_version[$name]:-}" != "ok $version" ]] || continue
        echo "running $name; its output is in $(log_of "long-$name")"
        check "long-$name" eval "${commands[$name]}"
        [ "$version" = "$(current_version)" ] || version=${version%+changes}+changes
        echo "$name ${results[-1]%% *} $version $(date -u +%F)" >>"$history_file"
    done
    STELE_SKIPS_FAIL=1 summary
    status=$?
    printf '\n=== the queue\n'
    print_status "${selected[@]}"
    return $status
}
