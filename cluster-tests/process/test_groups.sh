#!/usr/bin/env bash
# Consumer groups through the command line, against one node. deploy/demo.sh covers three nodes and a coordinator change.
#   test_groups.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
export PATH=$bin:$PATH
work=$(mktemp -d)
cd "$work"
cleanup() {
    local pid
    for pid in $(jobs -pr); do kill -KILL "$pid" || true; done
    wait
    rm -rf "$work"
} 2>/dev/null
trap cleanup EXIT
die() {
    echo "test_groups: line ${BASH_LINENO[-2]}: $*"
    tail -n 15 said errors ./*.log 2>/dev/null | cut -c 1-300 | cat -v
    exit 1
}
# gives CODE TEXT COMMAND...: expects that exit code, and TEXT on standard error ("": nothing there).
gives() {
    local status=0
    timeout 60 "${@:3}" >said 2>errors || status=$?
    [ "$status" = "$1" ] || die "${*:3} gave $status, not $1"
    if [ -z "$2" ]; then [ ! -s errors ]; else grep -qF -- "$2" errors; fi || die "${*:3} does not say '$2'"
}
prints() { grep -qE -- "$1" said || die "the output lacks '$1'"; }
equal() { [ "$1" = "$2" ] || die "got '$1', expected '$2'"; }
# value EXPRESSION COMMAND...: prints a Python expression over the command's JSON `d`; `g` is its first group.
value() {
    "${@:2}" -o json 2>errors | python3 -c 'import json, sys
d = json.load(sys.stdin)
g = (d.get("groups") or [None])[0]
print(eval(sys.argv[1]))' "$1" 2>>errors
}
of() { value "$2" stele group describe "$1"; } # GROUP EXPRESSION
offsets() { of "$1" '" ".join(str(p["offset"]) for p in g["partitions"])'; }
shares() { of "$1" 'g["state"] + "".join(" %s:%d" % m for m in sorted((m["client_id"], m["partitions"]) for m in g["members"]))'; }
# becomes TEXT COMMAND...: waits until the command prints TEXT.
becomes() {
    local deadline=$((SECONDS + 30)) got
    until got=$("${@:2}") && [ "$got" = "$1" ]; do
        [ $SECONDS -lt $deadline ] || die "${*:2} prints '$got', expected '$1'"
        sleep 0.05
    done
}
# stop SIGNAL PID: unless the signal is KILL, the process must exit with 0.
stop() {
    local status=0
    { kill "-$1" "$2" && wait "$2"; } 2>/dev/null || status=$?
    [ "$1" = KILL ] || equal "exit code $status" "exit code 0"
}
lines() { cat "$@" | wc -l; }
start_node() { # ADDRESS
    : >ready
    steled --data data --listen "$1" --set http.listener=127.0.0.1:0 --set group.lag.interval.ms=100 \
        --set offsets.topic.num.partitions=3 >ready 2>steled.log &
    node=$!
    becomes 1 lines ready
    STELE_BOOTSTRAP=$(cut -d' ' -f2 ready)
    export STELE_BOOTSTRAP
}
commit() { "$root/cluster-tests/process/commit_offset.py" "$STELE_BOOTSTRAP" "$@"; }
member() { # GROUP NAME [OPTION...]: consumes the topic `four` in the background; the records go to the file NAME
    local file=$2
    stele consume four --group "$1" --client-id "$2" --commit-interval 50 "${@:3}" >>"$file" 2>>members.log &
}
fill() { for p in 0 1 2 3; do seq -f "$p-%g" "$1" "$2" | stele produce four -p $p; done; }

start_node 127.0.0.1:0
stele topic create one
stele topic create four -p 4
seq 0 99 | stele produce one
fill 0 9

# --- Before any group exists
gives 0 "" stele group list
equal "$(value 'd' stele group list)" "{'groups': []}"
for command in describe history delete; do gives 3 "GROUP_ID_NOT_FOUND, error 69" stele group $command nobody; done
gives 3 "GROUP_ID_NOT_FOUND, error 69" stele group reset-offsets nobody one --to earliest
gives 0 "" stele group delete nobody --if-there
gives 3 "there is no topic" stele consume missing --group g
gives 2 "the group assigns the partitions" stele consume one --group g -p 0
gives 2 "--group must not be empty" stele consume one --group ''
gives 2 "--instance-id needs --group" stele consume one --instance-id i
gives 2 "--assignor needs --group" stele consume one --assignor range
gives 2 "want one of uniform|range" stele consume one --group g --assignor sticky
gives 1 "INVALID_GROUP_ID" stele consume one --group $'\xff'
gives 1 "INVALID_SESSION_TIMEOUT" stele consume one --group g --session-timeout 1
gives 0 "" stele group list
[ ! -s said ] || die "a refused command created a group"

# --- Resuming, --from, --to and --count
gives 0 "" stele consume one --group g --from 10 -n 5
equal "$(xargs <said) / $(offsets g)" "10 11 12 13 14 / 15"
gives 0 "" stele consume one --group g --from end --to 18
equal "$(xargs <said) / $(offsets g)" "15 16 17 / 18"
gives 0 "" stele consume one --group g --to 3
equal "$(xargs <said) / $(offsets g)" " / 18"
gives 0 "" stele consume one --group g --from 5000 --to end
equal "$(xargs <said) / $(offsets g)" "$(seq 18 99 | xargs) / 100"
gives 1 "ends at offset 100" stele consume one --group far --from 5000
gives 0 "" stele consume one --group late --from end --to end
echo 100 | stele produce one
gives 0 "" stele consume one --group late --from end --to end
equal "$(cat said)" 100
gives 0 "" stele consume one -n 2
equal "$(xargs <said)" "0 1"

# --- The internal topic
equal "$(value '[t["name"] for t in d["topics"]]' stele topic list)" "['four', 'one']"
equal "$(value '[t["name"] for t in d["topics"]]' stele topic describe)" "['four', 'one']"
equal "$(value '[t["name"] for t in d["topics"] if t["internal"]]' stele topic list --internal)" "['__consumer_offsets']"
equal "$(value 'len(d["topics"])' stele topic describe --internal)" 3
gives 1 "INVALID_TOPIC_EXCEPTION, error 17" bash -c 'echo k:v | stele produce __consumer_offsets -K :'
stele topic create table -c cleanup.policy=compact
gives 1 "INVALID_RECORD, error 87" bash -c 'echo keyless | stele produce table'
gives 0 "" stele consume table --group empty --to end
equal "$(lines said) $(offsets empty)" "0 0"

# --- reset-offsets
reset() { value '[(p["old_offset"], p["new_offset"], p["clamped_to"]) for p in d["partitions"]]' stele group reset-offsets "$@"; }
stele topic trim one/0 --before 5 >/dev/null
gives 0 "" stele group reset-offsets g one --to 50 --dry-run
prints '^one +0 +100 +50$'
equal "$(offsets g)" 100
equal "$(reset g one --to earliest) $(offsets g)" "[(100, 5, None)] 5"
equal "$(reset g one --to latest) $(offsets g)" "[(5, 101, None)] 101"
equal "$(reset g one --shift-by -11) $(offsets g)" "[(101, 90, None)] 90"
equal "$(reset g one --shift-by +9223372036854775807)" "[(90, 101, 'latest')]"
equal "$(reset g one/0 --to 2)" "[(101, 5, 'earliest')]"
equal "$(reset g one --to "@$(stele consume one --from 100 --to end -f %T)")" "[(5, 100, None)]"
equal "$(reset g one --to 2999-01-01)" "[(100, 101, None)]"
equal "$(reset g four/3 four/1 four/3 --to 4) $(offsets g)" "[(None, 4, None), (None, 4, None)] 4 4 101"
gives 3 "four/0 has no committed offset" stele group reset-offsets g four one --shift-by 1
gives 3 "has partitions 0 to 3, not 4" stele group reset-offsets g one four/4 --to 7
gives 3 "there is no topic" stele group reset-offsets g one missing --to 7
gives 2 "either --to or --shift-by" stele group reset-offsets g one --to 1 --shift-by 1
gives 2 "--all-topics" stele group reset-offsets g --to 1
gives 0 "" stele group reset-offsets g --all-topics --shift-by -1
equal "$(offsets g)" "3 3 100"
gives 0 "" stele group reset-offsets g --all-topics --to 7
equal "$(offsets g)" "7 7 7 7 7"
gives 0 "" stele group delete g --offsets four
equal "$(offsets g)" 7
gives 0 "" stele group reset-offsets seeded one --to 99 --create
gives 0 "" stele consume one --group seeded --to end
equal "$(xargs <said)" "99 100"

# --- Lag, in describe and in /metrics
metric() {
    python3 -c 'import sys, urllib.request
print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1], timeout=10).read().decode())' \
        "http://$(sed -n 's/.*http port at \(127[0-9.:]*\).*/\1/p' steled.log)/metrics" |
        awk -v name="$1" 'index($1, name "{") == 1 && /group="g"/ {sum += $2; n++} END {if (n) print (name ~ /seconds/ ? sum > 0 : sum)}'
}
age_ms=$(($(date +%s%3N) - $(stele consume one --from 7 -n 1 -f %T)))
equal "$(of g "[(p['high_watermark'], p['lag_records'], -1 < p['lag_seconds'] - $age_ms / 1000 < 30) for p in g['partitions']]")" "[(101, 94, True)]"
gives 0 "" stele group describe g
prints '^state +Empty$'
prints '^coordinator +1$'
prints '^one +0 +7 +101 +94 +[0-9]+\.[0-9]{3}$'
becomes 94 metric stele_group_lag_records
becomes 1 metric stele_group_lag_seconds
gives 0 "" stele consume one --group g --to end
becomes 0 metric stele_group_lag_records
becomes 0 metric stele_group_lag_seconds

# --- Members: sharing, refusals while the group is active, a killed member, signals
member team a --assignor range --session-timeout 60000
a=$!
member team b --assignor range --session-timeout 60000
b=$!
becomes "Stable a:2 b:2" shares team
becomes "10 10 10 10" offsets team
equal "$(of team 'g["assignor"], sorted(p["client_id"] for p in g["partitions"])')" "('range', ['a', 'a', 'b', 'b'])"
equal "$(value '[g["name"] for g in d["groups"]]' stele group list --state Stable)" "['team']"
gives 1 "UNKNOWN_MEMBER_ID, error 25" stele group reset-offsets team four --to earliest
gives 0 "has active members" stele group reset-offsets team four --to earliest --dry-run
gives 1 "NON_EMPTY_GROUP, error 68" stele group delete team
gives 1 "GROUP_SUBSCRIBED_TO_TOPIC, error 86" stele group delete team --offsets four
owner=$(of team 'g["partitions"][0]["owner"]')
commit team four 0 1 "" "$owner" 0 >said
prints '^113 .*epoch'
commit g one 0 50 "$(printf '%4097s' x)" >said
prints '^12 .*offset.metadata.max.bytes'
equal "$(offsets team) $(offsets g)" "10 10 10 10 101"
stop KILL "$a"
fill 10 19
becomes "Stable b:4" shares team # long before its session timeout
becomes "20 20 20 20" offsets team
equal "$(sort -u a b | wc -l) $(lines a b)" "80 80"
stop TERM "$b"
equal "$(shares team)" Empty
gives 0 "" stele group history team
prints '^TIME +EPOCH +MEMBERS +DURATION MS +CAUSE'
equal "$(value '[r["members"] for r in d["rebalances"]], len({r["cause"] for r in d["rebalances"]})' stele group history team)" "([1, 2, 1, 0], 3)"

# Without periodic commits, a revocation and a signal commit.
member rare c --commit-interval 3600000
c=$!
becomes 80 lines c
member rare d --commit-interval 3600000
d=$!
becomes "Stable c:2 d:2" shares rare
fill 20 24
becomes 100 lines c d
stop TERM "$c"
stop INT "$d"
equal "$(offsets rare) $(sort -u c d | wc -l) $(lines c d)" "25 25 25 25 100 100"

# A stalled member loses its partitions. When it continues, it does not commit its old position, and joins again.
member stall z --session-timeout 2000 --commit-interval 3600000
z=$!
becomes 100 lines z
kill -STOP "$z"
becomes Empty shares stall
gives 0 "" stele group reset-offsets stall four --to 24
kill -CONT "$z"
becomes 104 lines z
stop TERM "$z"
grep -q "lost its partitions" members.log || die "the member did not report the loss"

# A topic that is created again is read from its beginning, wherever --from was in the old one.
stele topic create again
seq 3 | stele produce again
stele consume again --group again --from end >renewed 2>>members.log &
renewed=$!
becomes 3 offsets again
kill -STOP "$renewed"
stele topic delete again
stele topic create again
seq 5 | stele produce again
kill -CONT "$renewed"
becomes 5 lines renewed
stop TERM "$renewed"

# --- --to end with more members than partitions
pids=()
for k in 1 2 3 4 5 6; do member crowd "crowd$k" --to end && pids+=($!); done
for pid in "${pids[@]}"; do wait "$pid" || die "a member gave $?"; done
equal "$(offsets crowd) $(sort -u crowd? | wc -l)" "25 25 25 25 100"
stele consume one --group pair --client-id first >/dev/null 2>>members.log &
first=$!
becomes "Stable first:1" shares pair
gives 0 "" stele consume one --group pair --to end
stop KILL "$first"
echo 101 | stele produce one
gives 0 "" stele consume one --group pair --to end # waits for the dead member's partition
equal "$(cat said)" 101

# --- A static member restarts without a rebalance, and the node restarts under it
member fixed s --instance-id s1 --session-timeout 60000
s=$!
becomes "25 25 25 25" offsets fixed
epoch=$(of fixed 'g["group_epoch"]')
gives 1 "UNRELEASED_INSTANCE_ID" stele consume four --group fixed --instance-id s1
stop TERM "$s"
equal "$(of fixed '[(m["instance_id"], m["state"], m["partitions"]) for m in g["members"]]')" "[('s1', 'away', 4)]"
member fixed s --instance-id s1 --session-timeout 60000
s=$!
becomes stable of fixed 'g["members"][0]["state"]'
stop KILL "$node"
start_node "$STELE_BOOTSTRAP"
equal "$(offsets team) $(offsets g)" "20 20 20 20 101"
fill 25 29
becomes "30 30 30 30" offsets fixed
equal "$(of fixed 'g["group_epoch"]') $(lines s)" "$epoch 120"
stop TERM "$s"

# --- Standard output that is full, closed or blocked
stele topic create big -p 2
seq -f '%099g' 0 19999 | stele produce big -p 0
seq -f '%099g' 0 19999 | stele produce big -p 1
total() { of "$1" 'sum(p["offset"] or 0 for p in g["partitions"])'; }
gives 1 "No space left" bash -c 'exec stele consume big --group full >/dev/full'
equal "$(total full)" 0
gives 1 "Bad file descriptor" bash -c 'exec stele consume big --group full >&-'
gives 1 "File too large" bash -c 'ulimit -f 10; exec stele consume big --group full >limited'
equal "$(total full)" "$(lines limited)"
gives 1 "Broken pipe" bash -c 'set -o pipefail; stele consume big --group closed | head -c 750' # early reader
equal "$(total closed)" 7

mkfifo pipe
exec {reader}<>pipe
stele consume big --group blocked --client-id stuck --commit-interval 50 >pipe 2>>members.log &
stuck=$!
head -c 1234 <&"$reader" >/dev/null
becomes 12 total blocked
stele consume big --group blocked --client-id free -f '%p %o\n' >taken 2>>members.log &
free=$!
becomes "Stable free:1 stuck:1" shares blocked
stop TERM "$stuck"
becomes 40000 total blocked
stop TERM "$free"
equal "$(lines taken) $(sort -u taken | wc -l)" "39988 39988"

# --- Control characters never reach the terminal
odd=$'a\e[2J\xc2\x9b\x7f\nb'
stele consume one --group "$odd" --client-id "$odd" --instance-id "$odd" --to end >/dev/null
equal "$(commit g one 0 101 "$odd")" 0
equal "$(of g 'g["partitions"][0]["metadata"]')" "$odd"
for output in table json; do
    stele group list -o $output
    stele group describe -o $output
    stele group history "$odd" -o $output
    stele group delete "$odd" "x$odd" -o $output || true
    stele group reset-offsets "$odd" one --to 0 --dry-run -o $output
done >said 2>&1
stele --complete group describe '' >>said
prints '^a\\x1b\[2J\\xc2\\x9b\\x7f\\x0ab '
prints $'^team\tgroup$'
! LC_ALL=C grep -qP '[\x00-\x08\x0b-\x1f\x7f]|\xc2[\x80-\x9f]|^b\b' said || die "control characters were printed"

# --- Deleting
equal "$(value '[g["deleted"] for g in d["groups"]]' stele group delete g team)" "[True, True]"
gives 3 "GROUP_ID_NOT_FOUND" stele group describe g
becomes "" metric stele_group_lag_records
gives 0 "" stele consume one --group g -n 1
equal "$(cat said)" 5
stop TERM "$node"

# --- Data of release 0.3: the feature level, and a user's topic with the internal name
rm -r data
tar --zstd -xf "$root/cluster-tests/golden/v0.3.tar.zst" clean
mv clean data
start_node 127.0.0.1:0
stele topic create one
stele topic create __consumer_offsets
echo mine | stele produce __consumer_offsets
gives 1 "stele cluster level 4" stele consume one --group g --to end
gives 1 "stele cluster level 4" stele group list
stele cluster level 4
gives 1 "a user created a topic of that name" stele consume one --group g --to end
gives 0 "" stele topic list
prints '^__consumer_offsets +1 '
equal "$(stele consume __consumer_offsets --to end)" mine
stele topic delete __consumer_offsets
gives 0 "" stele consume one --group g --to end
stop TERM "$node"
echo "groups: done"
