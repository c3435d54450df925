#!/usr/bin/env bash
# Kafka's kafka-dump-log --offsets-decoder decodes every record of our __consumer_offsets, and replaying what it prints
# gives the offsets that the groups have reached. Needs the jars of kafka.sh; without them it is skipped.
#   test_offsets_decoder.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$here/../..
export PATH=${1:-$root/build/bin}:$PATH
export KAFKA_PEER=${KAFKA_PEER:-$root/build/kafka-peer} LC_ALL=C.UTF-8
export KAFKA_JAVA_OPTS="-XX:+UseSerialGC -XX:TieredStopAtLevel=1"
kafka=$here/kafka.sh
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill -KILL "$node"; rm -rf "$work"' EXIT
die() {
    echo "test_offsets_decoder: $*"
    exit 1
}
cd "$work"

if ! timeout 600 "$kafka" install >install.log 2>&1; then
    cat install.log
    if "$kafka" answers; then die "kafka.sh install failed although Maven Central answers"; fi
    echo "Maven Central does not answer, and the jars of Kafka are not cached"
    exit 77
fi

mkfifo out
steled --data data --listen 127.0.0.1:0 >out 2>steled.log &
node=$!
read -r -t 60 _ STELE_BOOTSTRAP <out || die "the node did not start"
export STELE_BOOTSTRAP
consume() { timeout 60 stele consume "$@" >/dev/null; }

stele topic create orders -p 2
stele topic create audit
seq 70 | stele produce orders -p 0
seq 30 | stele produce orders -p 1
seq 500 | stele produce audit
consume orders --group billing --to 10 --assignor range --rack r1
consume orders --group billing --to end
consume audit --group billing -n 123
consume audit --group 'größe😀' -n 7 --instance-id static-1
consume audit --group deleted --to end
stele group delete deleted
stele group reset-offsets seeded orders audit --to 20 --create >/dev/null
stele group delete seeded --offsets orders/0
[ "$("$root/cluster-tests/process/commit_offset.py" "$STELE_BOOTSTRAP" seeded audit 0 21 'note é')" = 0 ] || die "the commit failed"
kill -TERM "$node"
wait "$node" || die "the node did not stop cleanly"
node=

"$kafka" dump-log --offsets-decoder --files "$(find data/__consumer_offsets-* -name '*.log' -size +0 | sort | paste -sd,)" >dump 2>complaints ||
    die "kafka-dump-log failed: $(cat complaints)"
[ ! -s complaints ] || die "kafka-dump-log complains: $(cat complaints)"
python3 - dump <<'PYTHON' || die "in this dump: $(cat dump)"
import json, re, struct, sys

def java_partition(group):
    code = 0
    for (unit,) in struct.iter_unpack(">H", group.encode("utf-16-be")):
        code = (31 * code + unit) % 2**32
    return min(code, 2**32 - code) % 2**31 % 50

offsets, types, stored, decoded = {}, set(), 0, 0
for line in open(sys.argv[1], encoding="utf-8"):
    if match := re.match(r"Dumping .*__consumer_offsets-(\d+)/", line):
        partition = int(match[1])
    elif match := re.match(r"baseOffset: .* count: (\d+) ", line):
        stored += int(match[1])
    elif line.startswith("| offset: "):
        match = re.search(r" key: (\{.*?\}) payload: (<DELETE>|\{.*\})$", line)
        assert match, f"not decoded: {line}"
        key, value = json.loads(match[1]), None if match[2] == "<DELETE>" else json.loads(match[2])["data"]
        data = key["data"]
        group = data.get("group") or data["groupId"]
        assert partition == java_partition(group), f"in partition {partition}: {line}"
        decoded += 1
        types.add(int(key["type"]))
        if int(key["type"]) == 1:
            offsets[group, data["topic"], data["partition"]] = value and (value["offset"], value["metadata"])
assert decoded == stored, f"{decoded} of {stored} records were printed"
assert types >= {1, 3, 5, 6, 7, 8}, f"record types {types}"
assert offsets == {
    ("billing", "orders", 0): (70, ""),
    ("billing", "orders", 1): (30, ""),
    ("billing", "audit", 0): (123, ""),
    ("größe😀", "audit", 0): (7, ""),
    ("deleted", "audit", 0): None,
    ("seeded", "orders", 0): None,
    ("seeded", "orders", 1): (20, ""),
    ("seeded", "audit", 0): (21, "note é"),
}, offsets
print(f"kafka-dump-log decodes all {decoded} records, of types {sorted(types)}, and prints the committed offsets")
PYTHON
