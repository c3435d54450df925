#!/usr/bin/env bash
# Follows docs/migrate.md on the directories of real Kafka nodes (takeover/test/make_samples.sh): takes them over, writes,
# undoes that, and gives them back. cluster-tests/compat/test_takeover.sh starts Kafka on the result.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=$(realpath "${1:-$root/build/bin}")
name=test_takeover
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
# shellcheck source=cluster-tests/process/takeover_lib.sh
. "$root/cluster-tests/process/takeover_lib.sh"
export STELE_BOOTSTRAP=127.0.0.1:19091 # as in the samples

on_all() { for k in $all; do takeover "$@" --config "node$k/server.properties" --yes; done; }
digest() { find node*/{data,more} -type f ! -name .lock -exec sha256sum {} + | sort -k2; }
is() { [ "$1" = "$2" ] || die "'$1' is not '$2'"; }
start() {
    for k in $all; do begin_from "$k" "node$k/server.properties"; done
    for k in $all; do ready "$k"; done
}
stop() { for k in $all; do end "$k" TERM; done; }
values() { "$stele" consume "$@" -e | sort -n | paste -sd' '; }

check_records() {
    local first=10
    [[ $sample != *kafka-4* ]] || first=0 # it was killed before it had checkpointed the deletion of the first five
    is "$(values orders)" "$({ seq $first 2 38 && seq 1 2 39; } | sort -n | paste -sd' ')"
    [[ $(values profiles) == *"37 38 39" ]] || die "the compacted topic lacks its last values"
    is "$(values payments --isolation-level read_committed)" paid
    "$stele" group describe billing | grep -E 'orders +1 +7 ' >/dev/null || die "the group has lost its offset"
    "$stele" txn describe payer >/dev/null || die "the transactional id is gone"
    "$stele" acl list | grep User:eve >/dev/null || die "an ACL is gone"
    "$stele" quota list | grep alice >/dev/null || die "the quota is gone"
    "$stele" doctor -o json >"$work/doctor.errors" || true
    grep -q '"findings"' "$work/doctor.errors" || die "the doctor does not report"
    ! grep -E '"check":\s*"(integrity|losses|segments)"' "$work/doctor.errors" || die "the doctor finds damage"
}

for sample in "$root"/takeover/test/samples/*.tar.zst; do
    cd "$(mktemp -d -p "$work")"
    tar -xf "$sample" --no-same-owner
    all=$(printf '%s\n' node* | tr -d '[:lower:]')
    before=$(digest)
    refused 'request_percentage' plan node*/data --to plan.bin
    [[ $sample != *kafka-4* ]] || said 'left out .*share groups'
    printf '%s\n' "$(sed 's/^listeners=.*/&,SASL:\/\/127.0.0.1:19099/' node1/server.properties)" \
        listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT \
        sasl.enabled.mechanisms=PLAIN >plain.properties
    takeover plan node*/data --config plain.properties --leave-out
    said 'left out .*users of a JAAS file'
    echo "listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule" \
        "required user_app=\"\${env:PW}\";" >>plain.properties
    refused 'refused .*user app of listener SASL' plan node*/data --config plain.properties --leave-out
    grep -v ^authorizer node1/server.properties >open.properties
    refused 'left out .*enforcement of all ACLs on node 1' plan node*/data --config open.properties
    takeover plan node*/data --config node1/server.properties --to plan.bin --leave-out
    said 'note .*node 1 admits only super.users'
    topics=$(sed -n 's/.* topics: \([0-9]*\),.*/\1/p' "$work/takeover.errors")
    said "plan to take over Kafka's disks is written, for stele takeover apply"
    refused 'no plan back.bin: write it with' give-back back.bin --config node1/server.properties --yes
    is "$(stat -c %a plan.bin)" 600
    takeover apply --dry-run --config node1/server.properties --leave-out
    said 'replicas: '
    refused 'left out .*enforcement of all ACLs on node 1' apply plan.bin --config open.properties --yes
    refused 'name the plan' apply --config node1/server.properties --yes
    refused 'apply' apply plan.bin --config node1/server.properties --leave-out # nobody confirms
    ln -s ../data node1/more/linked-0
    refused 'symbolic link' apply plan.bin --config node1/server.properties --yes
    rm node1/more/linked-0
    [[ $sample != *kafka-3.3* ]] ||
        refused 'is running' plan node1/data --to other.bin 3>>node1/data/__cluster_metadata-0/00000000000000000000.log
    is "$(digest)" "$before"
    on_all apply plan.bin --leave-out

    start
    check_records
    grep -q kafka_before "$work/doctor.errors" || die "the doctor does not note kafka-before"
    echo 40 | "$stele" produce orders
    refused 'in use' undo --config node1/server.properties --yes
    refused 'is running' plan node*/data --to back.bin
    stop
    takeover undo --config node1/server.properties --dry-run
    said '^deletes  *1 offset that was written to orders'
    takeover undo --config node1/server.properties --dry-run -o json
    said '"left out"'
    on_all undo
    is "$(digest)" "$before"

    on_all apply plan.bin --leave-out
    echo moving >node1/more/stele-takeover
    ! "$bin/steled" --config node1/server.properties >"$work/takeover.errors" 2>&1 || die "a node starts in a takeover"
    said interrupted
    rm node1/more/stele-takeover
    start
    check_records # which waits for the leaders that a plan needs
    "$stele" topic create added -p 1 >/dev/null
    stop
    cp -a . "$work/copy"
    takeover plan node*/data --to back.bin
    said "topics: $((topics + 1)),"
    said "back to Kafka is written, for stele takeover give-back"
    on_all give-back back.bin
    is "$(find node* -name 'stele*' -o -name 'kafka-*')" ""

    cd "$work/copy"
    start
    on_all finish
    said '^deletes .*kafka-before'
    is "$(find node* -name 'kafka-*')" ""
    check_records
    stop
    cd "$work" && rm -rf copy
    echo "$(basename "$sample"): taken over, undone, given back and finished"
done

# Three nodes whose cluster id is not exactly a UUID, as in many compose files.
odd_id=MkU3OEVBNTcwNTJENDM2Qk
cd "$(mktemp -d -p "$work")"
tar -xf "$root/takeover/test/samples/kafka-4.4.0.tar.zst" --no-same-owner
all="1 2 3"
sed -i "s/^cluster.id=.*/cluster.id=$odd_id/" node*/*/meta.properties
takeover plan node*/data --config node1/server.properties --to plan.bin --leave-out
refused "advertised.cluster.id=$odd_id" apply plan.bin --config node1/server.properties --leave-out --yes
for k in $all; do echo "advertised.cluster.id=$odd_id" >>"node$k/server.properties"; done
on_all apply plan.bin --leave-out
start
check_records
stop
takeover plan node*/data --to back.bin
on_all give-back back.bin
is "$(sed -n 's/^cluster.id=//p' node*/*/meta.properties | sort -u)" "$odd_id"
echo "a cluster id that is no UUID is taken over and given back"
