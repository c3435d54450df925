#!/usr/bin/env bash
# Nodes start from Kafka's configuration files: its stock file, files for ZooKeeper, and three voters with an observer.
#   test_kafka_config.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=test_kafka_config bin=${1:-$here/../../build/bin}
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$here/cluster_lib.sh"

start() { # K FILE OPTION...
    local fd
    rm -f "$work/out$1" && mkfifo "$work/out$1"
    exec {fd}<>"$work/out$1"
    outs[$1]=$fd
    "$bin/steled" --config "${@:2}" >"$work/out$1" 2>"$work/log$1" &
    nodes[$1]=$!
}
shows() { # PATTERN ARGUMENT...
    "$stele" "${@:2}" >"$work/said" 2>&1 || die "stele ${*:2}: $(cat "$work/said")"
    tr -d ' \t\n' <"$work/said" | grep -E "$1" >/dev/null || die "stele ${*:2} does not show $1: $(cat "$work/said")"
}
round_trip() { # TOPIC
    seq 100 | "$stele" produce "$1"
    "$stele" consume "$1" --group g --from beginning --to end | sort -n | cmp - <(seq 100) || die "$1 has other records"
}

# The stock file needs no edit. To run it here, only its addresses and directory change.
"$bin/steled" --check --config "$here/server.properties" 2>"$work/said" || die "$(cat "$work/said")"
[ "$(grep -c 'INFO .* is ignored: ' "$work/said")/$(wc -l <"$work/said")" = 3/3 ] || die "$(cat "$work/said")"
sed "s|//:|//127.0.0.1:|g; s/localhost/127.0.0.1/g; s/:9092/:${ports[0]}/g; s/:9093/:${ports[1]}/g; s|=/tmp|=$work|" \
    "$here/server.properties" >"$work/stock"
start 1 "$work/stock"
ready 1
export STELE_BOOTSTRAP=127.0.0.1:${ports[0]}
"$stele" topic create t --config retention.ms=7d --config segment.bytes=1GiB
round_trip t
shows '"value":"604800000"' config describe --topic t retention.ms -o json
shows 'warning:log.retention.hours:.*deletesallrecords' config set --cluster log.retention.hours=0
# The kernel doubles the sizes.
ss --tcp --listening --memory --no-header "sport = ${ports[0]}" >"$work/said"
grep -qE 'rb204800,.*tb204800,' "$work/said" || die "the socket buffers are not set: $(cat "$work/said")"
end 1 TERM

# A file for ZooKeeper, saved on Windows.
printf '\xef\xbb\xbfbroker.id : 0\r\nlog.dir %s\r\nzookeeper.connect=z:2181\r\nlisteners=PLAINTEXT\\://\\\r\n  %s\r\n' \
    "$work/old" "$STELE_BOOTSTRAP" >"$work/windows"
STELED_LOG_RETENTION_HOURS=2d start 1 "$work/windows"
ready 1
"$stele" topic create t
round_trip t
shows '"leader":0' topic describe t -o json
shows '"value":"172800000"' config describe log.retention.ms -o json
end 1 TERM

# Three brokers that shared a ZooKeeper are refused, and form one cluster with the setting that the refusal names.
printf '%s\n' zookeeper.connect=z:2181 default.replication.factor=3 >"$work/zookeeper"
status=0
"$bin/steled" --check --config "$work/zookeeper" --data "$work/broker0" 2>"$work/said" || status=$?
[[ $status = 2 && $(<"$work/said") == *"set controller.quorum.voters"* ]] || die "a broker may run alone: $(cat "$work/said")"
echo "controller.quorum.voters=0@127.0.0.1:${ports[0]},1@127.0.0.1:${ports[1]},2@127.0.0.1:${ports[2]}" >>"$work/zookeeper"
for k in 0 1 2; do
    start "$k" "$work/zookeeper" --set "broker.id=$k" --data "$work/broker$k" --listen "127.0.0.1:${ports[k]}"
done
for k in 0 1 2; do ready "$k"; done
"$stele" topic create t
for k in 0 1 2; do end "$k" KILL; done

# Three voters and an observer share one file.
cat >"$work/kraft" <<END
process.roles=broker,controller
controller.quorum.voters=1@127.0.0.1:${ports[0]},2@127.0.0.1:${ports[1]},3@127.0.0.1:${ports[2]}
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
default.replication.factor=4
END
start_kraft() { # K PORT OPTION...
    start "$1" "$work/kraft" --node "$1" --data "$work/data$1" \
        --listen "PLAINTEXT://127.0.0.2:0,CONTROLLER://127.0.0.1:$2" "${@:3}"
}
for k in 1 2 3; do start_kraft "$k" "${ports[k - 1]}"; done
for k in 1 2 3; do ready "$k"; done
start_kraft 4 0 --set process.roles=broker
ready 4
export STELE_BOOTSTRAP=${address%% *}
"$stele" topic create t -p 4 --config min.insync.replicas=3
shows '"role":"observer"' quorum status -o json
end 1 TERM
round_trip t # its third in-sync replica is on the observer
for k in 2 3 4; do end "$k" KILL; done
echo "$name: ok"
