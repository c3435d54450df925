#!/usr/bin/env bash
# Old and new clients for Python, Node, Go and Java, and rsyslog's Kafka output, against three nodes. Most of them work
# while a node is killed.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"

tests=(readme kafka-python-debian kafkajs rsyslog confluent-kafka confluent-kafka-848 kafka-python aiokafka
    sarama sarama-newest sarama-1.1 kafka-go java-{2.1.1,2.8.2,3.9.1})
[ -z "${TESTS:-}" ] || read -r -a tests <<<"$TESTS"

# The example never ends.
run_readme() {
    # shellcheck disable=SC2016 # the backquotes are Markdown's
    sed -n '/^```python$/,/^```$/{/^```/!p}' "$root/README.md" | sed "s/127.0.0.1:7835/$peers/" >"$work/readme.py"
    "$clients/python/bin/python" -u "$work/readme.py" >"$work/said" 2>"$work/readme.errors" &
    started+=($!)
    eventually grep -qsx "b'hello'" "$work/said"
    kill "${started[-1]}"
    unset 'started[-1]'
    echo "the README's Python example: 1 record"
}

run_rsyslog() {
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
}

# The client gets a node to kill, which leads one of the three partitions of its new topic.
turn=0
has_three_brokers() { kcat -b "$peers" -L 2>/dev/null | grep '^ 3 brokers' >/dev/null; }
with_kill() { # NAME COMMAND...
    local k=$((turn++ % 3 + 1)) status=0
    eventually has_three_brokers
    timeout 400 "${@:2}" "$1" "$peers" "${nodes[k]}" 2>"$work/client.errors" ||
        die "$1 failed: $(head -n 30 "$work/client.errors")"
    wait "${nodes[k]}" 2>/dev/null || status=$?
    [ $status = 137 ] || die "node $k ended with $status"
    begin_with $k --node $k "${cluster_options[@]}"
    ready $k
}

start_cluster offsets.topic.num.partitions=3
for test in "${tests[@]}"; do
    case $test in
    readme)
        install python
        run_readme
        ;;
    rsyslog)
        install rsyslog
        run_rsyslog
        ;;
    kafka-python-debian)
        install kafka-python
        PYTHONPATH=$clients/kafka-python/usr/lib/python3/dist-packages timeout 240 \
            /usr/bin/python3 "$here/python_client.py" "$peers" || die "$test failed"
        ;;
    kafkajs)
        install kafkajs
        NODE_PATH=$clients/kafkajs/node_modules timeout 240 node "$here/kafkajs_client.js" "$peers" || die "$test failed"
        ;;
    confluent-kafka* | kafka-python | aiokafka)
        install python
        with_kill "$test" "$clients/python/bin/python" "$here/current_python_clients.py"
        ;;
    sarama* | kafka-go)
        install go
        with_kill "$test" "$clients/go/go_clients"
        ;;
    java-*)
        install "$test"
        with_kill "$test" java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$clients/$test/libs/*" \
            "$here/OldClient.java"
        ;;
    *) die "there is no test '$test'" ;;
    esac
done
stop_cluster
