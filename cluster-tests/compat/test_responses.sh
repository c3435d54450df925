#!/usr/bin/env bash
# One Kafka broker and one node get the requests of requests.txt. The responses differ only as differences.txt says.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

KAFKA_PORT=$("$kafka" free-port)
export KAFKA_PORT KAFKA_NODES=$work/kafka KAFKA_HEAP=512m KAFKA_PEER_CONF=$work/conf
printf 'offsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n' >"$work/conf"
"$kafka" start 1 >/dev/null
started+=("$("$kafka" pid 1)")
peers=127.0.0.1:${ports[0]}
begin_with 1 --config "$work/conf"
ready 1

responses() { "$kafka" tool "$here/Responses.java" 127.0.0.1 "$1" "$here/requests.txt"; }
responses $((KAFKA_PORT + 1)) >"$work/kafka.txt" || die "the script failed on Kafka"
responses "${ports[0]}" >"$work/stele.txt" || die "the script failed on Stele"
end 1 TERM
diff --old-line-format='kafka %L' --new-line-format='stele %L' --unchanged-line-format='' "$work"/{kafka,stele}.txt |
    sort -s -k 2,2 >"$work/differences" || true
diff <(grep -v '^#' "$here/differences.txt") "$work/differences" || die "the differences (>) are not those listed (<)"
echo "$(cut -d ' ' -f 1 "$work/kafka.txt" | uniq | wc -l) requests, $(cut -d ' ' -f 2 "$work/differences" | uniq | wc -l) differ"
