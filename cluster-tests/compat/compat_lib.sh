# shellcheck shell=bash
# Sourced by the tests of this folder, whose optional argument is the directory of the programs.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
here=$root/cluster-tests/compat
# shellcheck disable=SC2034 # for the tests
clients=$root/build/compat
bin=${1:-$root/build/bin}
name=$(basename "$0" .sh)
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
export STELE_BOOTSTRAP=$peers

install() { "$here/install.sh" "$1" >"$work/install" 2>&1 || die "cannot install $1: $(tail -n 20 "$work/install")"; }

start_cluster() { # SETTING...
    local k setting
    cluster_options=()
    for setting in group.initial.rebalance.delay.ms=0 "$@"; do cluster_options+=(--set "$setting"); done
    for k in 1 2 3; do begin_with $k --node $k "${cluster_options[@]}"; done
    for k in 1 2 3; do ready $k; done
}
# Fails if a node has crashed.
stop_cluster() { for k in 1 2 3; do end $k TERM; done; }

eventually() { # COMMAND...
    local deadline=$((SECONDS + 240))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || die "timed out: $*"
        sleep 0.2
    done
}

# Prints a topic with kcat, by default a value on each line.
read_topic() { # TOPIC committed|uncommitted OPTION...
    timeout 120 kcat -b "$peers" -C -t "$1" -eq -X "isolation.level=read_$2" -X fetch.wait.max.ms=50 "${@:3}"
}
end_offsets() { # TOPIC committed|uncommitted
    timeout 120 kcat -b "$peers" -C -t "$1" -o end -e -X "isolation.level=read_$2" -X fetch.wait.max.ms=50 2>&1 >/dev/null |
        grep -o '\[[0-9]*\] at offset [0-9]*' | sort
}
# Whether every transaction in the topic has its markers.
is_stable() { # TOPIC
    local stable
    stable=$(end_offsets "$1" committed) && [ "$stable" = "$(end_offsets "$1" uncommitted)" ]
}
has_aborted_records() { [ "$(read_topic "$1" uncommitted | wc -l)" -gt "$(read_topic "$1" committed | wc -l)" ]; } # TOPIC

# Fails if the process had ended before.
kill_started() { # INDEX in started
    local status=0
    kill -KILL "${started[$1]}" || true
    wait "${started[$1]}" 2>/dev/null || status=$?
    unset "started[$1]"
    [ $status = 137 ] || die "process $1 ended with $status before it was killed"
}
