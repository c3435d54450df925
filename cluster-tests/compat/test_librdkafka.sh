#!/usr/bin/env bash
# librdkafka's integration tests, most in quick mode, against three nodes. The logs are in build/logs/librdkafka.
# Left out: what needs TLS, SASL or RapidJSON, and what uses fixed ports or no broker.
# Runs alone: tests such as 0115 fail if the broker responds while the test's thread waits for a core.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

# NUMBER/TEXT runs only the subtests whose names have that text. The others need SCRAM, or use a mock cluster or
# a fixed port. 0081/AlterConfigs and 0081/IncrementalAlterConfigs set a Kerberos config of the broker.
tests=(00{01,02,03,05,07,08,11,12,13,14,15,16,17,20,21,22,26,29,30,31,33,34,35,36,38,39,40,41,42,44,45,48}
    00{50,51,52,54,56,57,59,60,61,63,64,65,67,69,70,73,77,83,84,85,89,90,91,93,99}
    01{02,12,13,14,18,22,23,25,27,29,30,32,37,40}
    0019/list_groups:
    0081/do_test_{unclean_destroy,{Create,Delete,Describe}Topics,CreatePartitions,DescribeConfigs:,DeleteRecords}
    0081/do_test_{DescribeCluster,DeleteGroups,ListOffsets,ListConsumerGroups,DescribeConsumerGroups:}
    0081/do_test_{Alter,Delete,List}ConsumerGroupOffsets 0081/do_test_DescribeConfigs_groups)
# Those of share groups wait for minutes, so they get lanes of their own, each of about the same length. 0182, 0183 and
# 0186 use only a mock cluster, and 0190 needs client telemetry.
share_lanes=("0174 0175" "0170 0178" "0172 0181" "0184 0185" "0171 0173 0176" "0177 0179 0180")
# These run against one node with an authorizer, one after another, because they delete each other's ACLs.
with_acls=(0109 0115 0119 0081/do_test_{Create,Describe,Delete}Acls)
# These run after the others. 0103 gives one of the client's own threads only 1 ms to run, and 0018 crashes if its
# rebalance callback runs after the consumer has closed.
alone=(0018/with_queue 0103)
# Quick mode would skip all of these tests of groups, and parts of 0103 and 0137.
in_full=(0018 0019 0026 0045 0050 0061 0089 0102 0103 0122 0132 0137 017{0..9} 018{0,1,4,5})
if [ -n "${TESTS:-}" ]; then
    known_acls=" ${with_acls[*]} " tests=() with_acls=() alone=() share_lanes=()
    for one in $TESTS; do
        if [[ $known_acls == *" $one "* ]]; then
            with_acls+=("$one")
        elif [[ $one == 0018* || $one == 0103* ]]; then
            alone+=("$one")
        else
            tests+=("$one")
        fi
    done
fi

install librdkafka
start_cluster num.partitions=4 group.initial.rebalance.delay.ms=3000 # 0089 needs two members in the first generation
# 0180 waits for the leader's connection to be idle for 5 s. With the default heartbeats, the client also closes the
# coordinator's connection every 5 s, and then requests metadata, which can keep the leader's connection busy.
"$stele" config set --group 0180-fetch-idle share.heartbeat.interval.ms=1000
logs=$root/build/logs/librdkafka suite=$clients/librdkafka
mkdir -p "$work/kafka/bin" "$logs"
for tool in topics:Topic acls:Acl; do
    printf '#!/bin/sh\nexec "%s" tool org.apache.kafka.tools.%sCommand "$@"\n' "$kafka" "${tool#*:}" \
        >"$work/kafka/bin/kafka-${tool%:*}.sh"
done
chmod +x "$work"/kafka/bin/*
echo "bootstrap.servers=$peers" >"$work/test.conf"

# Prints the verdict. A skipped test also exits with 0, and quick mode passes a test whose parts it has all skipped.
run() {
    local log=$logs/${1/\//-}.log number=${1%/*} verdict=passed mode=(-Q) options=(TEST_KAFKA_VERSION=4.4.0)
    [[ " ${in_full[*]} " != *" $number "* ]] || mode=()
    [ "$number" = "$1" ] || options+=("SUBTESTS=${1#*/}")
    env "${options[@]}" TESTS="$number" LD_LIBRARY_PATH="$suite/src:$suite/src-cpp" CI=true BROKERS="$peers" \
        KAFKA_PATH="$work/kafka" timeout 600 "$suite/tests/test-runner" "${mode[@]}" -L -E -p1 >"$log" 2>&1 || verdict=FAILED
    if [[ $verdict == passed && $number != "$1" ]]; then
        grep -q "${1#*/}.*: PASS (" "$log" || verdict=skipped
    elif [ $verdict = passed ] && ! sed 's/\x1b\[[0-9;]*m//g' "$log" |
        awk -F '|' '$2 !~ /MAIN/ && $3 ~ /PASSED/ && $4 + 0 >= 0.01 {ran = 1} END {exit !ran}'; then
        verdict=skipped
    fi
    echo "$1 $verdict"
}
cd "$work"
lanes=()
for lane in {0..7}; do # the tests mostly wait
    for ((i = lane; i < ${#tests[@]}; i += 8)); do run "${tests[i]}"; done >>verdicts &
    lanes+=($!)
done
for lane in "${share_lanes[@]}"; do
    for one in $lane; do run "$one"; done >>verdicts &
    lanes+=($!)
done
wait "${lanes[@]}"
for one in "${alone[@]}"; do run "$one"; done >>verdicts
stop_cluster

rm -rf data1
peers=${peers%%,*}
printf '%s\n' "bootstrap.servers=$peers" test.timeout.multiplier=5 >test.conf # 0119 starts four JVMs
begin_with 1 --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
    --set allow.everyone.if.no.acl.found=true --set num.partitions=4
ready 1
for one in "${with_acls[@]}"; do run "$one"; done >>verdicts
sort verdicts
echo "librdkafka: $(cut -d ' ' -f 2 verdicts | sort | uniq -c | xargs)"
! grep -q FAILED verdicts || die "see $logs"
end 1 TERM
