#!/usr/bin/env bash
# A settings change that another value shadows warns and names that value, whichever node holds it.
#   test_shadows.sh [DIRECTORY OF THE PROGRAMS]
# shellcheck disable=SC1091,SC2034,SC2154 # variables are shared with cluster_lib.sh
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_shadows
. "$root/cluster-tests/process/cluster_lib.sh"

# expect NODE SHADOWS ARGUMENT...: `stele config ARGUMENT...` on that node succeeds and reports exactly SHADOWS, each
# as ORIGIN:SUBJECT:NAME=VALUE or unchecked:NODE, with one warning each.
expect() {
    local node=$1 wanted=$2 found
    shift 2
    "$stele" -b "127.0.0.1:${ports[node - 1]}" config "$@" -o json >"$work/json" 2>"$work/cli.errors" || die "$* failed"
    found=$(python3 -c 'import json, sys
d = json.load(sys.stdin)
assert all(bool(s["warning"]) == bool(s["shadowed_by"]) for s in d["settings"])
shadows = ["{origin}:{subject}:{name}={value}".format(**b) for s in d["settings"] for b in s["shadowed_by"]]
print(*sorted(shadows), *["unchecked:%d" % n for n in d["unchecked_nodes"]])' <"$work/json") || die "$*: bad JSON"
    [ "$found" = "$wanted" ] || die "$*: reports '$found', not '$wanted'"
    [ "$(grep -c '^warning: ' "$work/cli.errors")" = "$(wc -w <<<"$wanted")" ] || die "$*: wrong number of warnings"
}
contains() { grep -qF -- "$2" "$work/$1" || die "$1 lacks '$2'"; }

printf 'log.roll.ms=7000000\n' >"$work/conf"
begin_with 1 --node 1 --config "$work/conf" --set log.roll.hours=9
begin_with 2 --node 2 --set log.roll.ms=8000000
STELED_LOG_ROLL_MS=9000000 begin_with 3 --node 3
for k in 1 2 3; do ready $k; done
export STELE_BOOTSTRAP=$peers
deadline=$((SECONDS + 60))
until [ "$("$stele" cluster status | grep -cE '^ +[123] +online ')" = 3 ]; do
    [ $SECONDS -lt $deadline ] || die "the nodes do not register"
done

# Synonyms in one scope.
"$stele" config set --cluster log.retention.ms=1000
"$stele" config set --cluster log.retention.hours=200 2>"$work/cli.errors"
contains cli.errors "log.retention.hours: shadowed by log.retention.ms=1000, set on the cluster"
expect 1 cluster::log.retention.ms=1000 set --cluster log.retention.minutes=5
expect 2 cluster::log.retention.ms=1000 unset --cluster --check log.retention.hours
expect 3 cluster::log.retention.minutes=5 unset --cluster log.retention.ms
expect 1 "" set --cluster log.retention.minutes=6 log.roll.jitter.ms=1 log.flush.interval.ms=500
expect 1 "cluster::log.flush.interval.ms=500 cluster::log.roll.jitter.ms=1" \
    set --cluster log.roll.jitter.hours=1 log.flush.scheduler.interval.ms=9

# Nodes and the cluster. The name counts before the scope.
expect 2 cluster::log.retention.minutes=6 set --node log.retention.hours=1
expect 2 "" set --node log.retention.minutes=7
expect 1 node:2:log.retention.minutes=7 set --cluster log.retention.minutes=8
expect 1 "" set --cluster --check log.retention.ms=2000
expect 3 "" set --node --check log.retention.minutes=9
expect 2 "" unset --node log.retention.minutes
expect 2 cluster::log.retention.minutes=8 unset --node log.retention.minutes

# Topics.
"$stele" topic create own -r 3 --config min.insync.replicas=2 --config retention.bytes=5000000 >/dev/null
"$stele" topic create plain -r 3 >/dev/null
expect 1 topic:own:min.insync.replicas=2 set --cluster min.insync.replicas=3
expect 1 topic:own:min.insync.replicas=2 unset --cluster min.insync.replicas
expect 3 topic:own:retention.bytes=5000000 set --node log.retention.bytes=-1
expect 1 "" set --topic own retention.ms=5000

# A response lists 1,000 topics, shared among its settings: here 34 for each of 30. It counts the rest.
for i in $(seq 35); do "$stele" topic create "many$i" -r 1 --config retention.bytes=1 >/dev/null; done
mapfile -t others < <("$stele" config describe -o json | python3 -c 'import json, sys
names = [s["name"] for s in json.load(sys.stdin)["settings"] if s["dynamic"] and s["name"] != "log.retention.bytes"]
print(*names[:29], sep="\n")')
"$stele" config unset --cluster --check log.retention.bytes "${others[@]}" 2>"$work/cli.errors"
contains cli.errors "log.retention.bytes: 2 more topics set retention.bytes"

# Start-up values. Two of the three are on nodes other than the controller.
first_two="start:1:log.roll.ms=7000000 start:2:log.roll.ms=8000000"
expect 1 "$first_two start:3:log.roll.ms=9000000" set --cluster log.roll.hours=1
contains cli.errors "node 1 ($work/conf:1)"
contains cli.errors "node 2 (--set)"
expect 1 start:1:log.roll.ms=7000000 set --node log.roll.hours=2
expect 2 start:2:log.roll.ms=8000000 unset --node log.roll.ms
expect 3 "$first_two start:3:log.roll.ms=9000000" unset --cluster log.roll.ms
expect 2 "" set --cluster --check log.roll.ms=6000000
end 3 TERM
expect 1 "$first_two unchecked:3" set --cluster --check log.roll.hours=3

# A node logs its own shadowed start-up values.
begin_with 3 --node 3 --set log.retention.hours=300
ready 3
for k in 1 2 3; do end $k TERM; done
contains log1 "log.roll.hours=9 (--set) is shadowed by log.roll.ms=7000000 ($work/conf:1)"
contains log3 "log.retention.hours=300 (--set) is shadowed by log.retention.minutes=8 (cluster)"
! grep -q shadowed "$work/log2" || die "node 2 warns without cause"
no_races
echo "test_shadows: ok"
