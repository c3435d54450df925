#!/usr/bin/env bash
# kafka-python, KafkaJS and rsyslog's Kafka output against three nodes.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"

for client in kafka-python kafkajs rsyslog; do install $client; done
start_cluster offsets.topic.num.partitions=3

PYTHONPATH=$clients/kafka-python/usr/lib/python3/dist-packages timeout 240 python3 "$here/python_client.py" "$peers" ||
    die "kafka-python failed"
NODE_PATH=$clients/kafkajs/node_modules timeout 240 node "$here/kafkajs_client.js" "$peers" || die "KafkaJS failed"

seq 5000 | sed 's/^/line /' >"$work/lines"
cat >"$work/rsyslog.conf" <<P
global(workDirectory="$work")
module(load="imfile")
module(load="omkafka")
template(name="plain" type="string" string="%msg%")
ruleset(name="kafka") {
    action(type="omkafka" broker=["127.0.0.1:${ports[0]}"] topic="syslog" template="plain"
           confParam=["compression.codec=snappy", "enable.idempotence=true"])
}
input(type="imfile" file="$work/lines" tag="test" ruleset="kafka")
P
libraries=$(dirname "$(find "$clients/rsyslog" -name 'libestr.so.0')")
LD_LIBRARY_PATH=$libraries "$clients/rsyslog/usr/sbin/rsyslogd" -n -i "$work/rsyslog.pid" -M "$libraries/rsyslog" \
    -f "$work/rsyslog.conf" 2>"$work/rsyslog.errors" &
started+=($!)
has_lines() { "$stele" consume syslog --to end 2>/dev/null | cmp -s - "$work/lines"; }
eventually has_lines
echo "rsyslog: 5000 lines"
stop_cluster
