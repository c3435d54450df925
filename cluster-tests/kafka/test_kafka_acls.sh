#!/usr/bin/env bash
# kafka-acls and `stele acl` manage the same ACLs, and Kafka's admin client is held to them. Likewise,
# kafka-configs and `stele quota` manage the same quotas.
#   test_kafka_acls.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_kafka_acls
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
peers=${peers%%,*}
export STELE_BOOTSTRAP=$peers

coproc tools { exec "$kafka" tool "$root/cluster-tests/kafka/Tools.java" "$work/said" 2>"$work/tools.errors"; }
started+=($!)
begin_with 1 --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
    --set allow.everyone.if.no.acl.found=true
ready 1

expect() { # STATUS PATTERN CLASS ARGUMENT...
    local status IFS=$'\t'
    echo "${*:3}$IFS--bootstrap-server$IFS$peers" >&"${tools[1]}"
    read -r -t 120 status <&"${tools[0]}" || die "$3 did not end"
    echo >>"$work/said"
    if [ "$status" != "$1" ] || ! grep -Pzq -- "$2" "$work/said"; then die "${*:3}: status $status: $(cat "$work/said")"; fi
}

"$stele" topic create payroll
expect 0 'Adding ACLs' AclCommand --add --allow-principal User:alice --producer --topic pay --resource-pattern-type prefixed
expect 0 'Adding ACLs' AclCommand --add --allow-principal User:alice --consumer --topic orders --group billing
"$stele" acl list >"$work/by-kafka"
"$stele" acl remove --principal alice >/dev/null
"$stele" acl add --allow alice --producer --topic pay --prefixed >/dev/null
"$stele" acl add --allow alice --consumer --topic orders --group billing >/dev/null
"$stele" acl list | cmp - "$work/by-kafka" || die "the shortcuts differ from those of kafka-acls"
expect 0 'name=pay, patternType=PREFIXED(.|\n)*principal=User:alice, host=\*, operation=WRITE, permissionType=ALLOW' \
    AclCommand --list --topic payroll --resource-pattern-type match

expect 1 'TopicAuthorizationException' ConfigCommand --alter --topic payroll --add-config retention.ms=1000
expect 0 '\A(?![\s\S]*payroll)' TopicCommand --list
expect 0 '.*' AclCommand --remove --force --topic payroll --resource-pattern-type match
expect 0 'payroll' TopicCommand --list

expect 0 'Completed' ConfigCommand --alter --user alice --add-config producer_byte_rate=1048576,consumer_byte_rate=2048
expect 0 'Completed' ConfigCommand --alter --user-defaults --client app --add-config producer_byte_rate=4096
"$stele" quota list >"$work/by-kafka"
"$stele" quota delete --user alice >/dev/null
"$stele" quota delete --default-user --client-id app >/dev/null
expect 0 '\A(?![\s\S]*alice)' ConfigCommand --describe --entity-type users
"$stele" quota set --user alice --produce 1MiB --consume 2KiB >/dev/null
"$stele" quota set --default-user --client-id app --produce 4KiB >/dev/null
"$stele" quota list | cmp - "$work/by-kafka" || die "stele quota and kafka-configs set different quotas"
expect 0 "user-principal 'alice' are (?=.*consumer_byte_rate=2048)(?=.*producer_byte_rate=1048576)" \
    ConfigCommand --describe --user alice
expect 1 'request_percentage' ConfigCommand --alter --user alice --add-config request_percentage=50

expect 0 'Adding ACLs' AclCommand --add --deny-principal User:ANONYMOUS --deny-host 127.0.0.1 --operation All --cluster
expect 1 'User:ANONYMOUS needs Describe on the cluster' AclCommand --list
end 1 TERM
echo "$name: passed"
