#!/usr/bin/env bash
# The scripts of the image for Kafka's users, without Docker: one node with TLS files among its secrets, and dedicated
# controllers numbered from 0 with brokers. Also the health check of both images. deploy/test_kafka_image.sh has the rest.
#   test_kafka_image.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=test_kafka_image bin=$(realpath "${1:-$here/../../build/bin}")
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$here/cluster_lib.sh"
"$here/../../deploy/kafka/scripts.sh" "$work"
export PATH=$bin:$work/opt/kafka/bin:$PATH CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER

start() { # K VARIABLE...
    local fd
    rm -f "$work/out$1" && mkfifo "$work/out$1"
    exec {fd}<>"$work/out$1"
    outs[$1]=$fd
    env KAFKA_NODE_ID="$1" KAFKA_LOG_DIRS="$work/data$1" STELE_READY_FILE="$work/ready$1" "${@:2}" \
        "$work/etc/kafka/docker/run" >"$work/out$1" 2>"$work/log$1" &
    nodes[$1]=$!
}
is_healthy() { STELE_READY_FILE=$work/ready$1 steled --health >"$work/said" 2>&1; }
refused() { # TEXT COMMAND...
    if "${@:2}" >"$work/said" 2>&1 || ! grep -qF -- "$1" "$work/said"; then die "${*:2} says: $(cat "$work/said")"; fi
}
# Whether a Metadata response of version 2 has the cluster id.
has_cluster_id() {
    python3 - "$1" <<'END'
import os, socket, struct, sys
with socket.create_connection(("127.0.0.1", int(sys.argv[1].split(":")[1]))) as peer:
    peer.sendall(struct.pack(">ihhihi", 14, 3, 2, 1, 0, 0))
    stream = peer.makefile("rb")
    sys.exit(os.environ["CLUSTER_ID"].encode() not in stream.read(struct.unpack(">i", stream.read(4))[0]))
END
}
round_trip() { # TOPIC ADDRESS
    printf '%s\n' a:1 b:2 | kafka-console-producer.sh --bootstrap-server "$2" --topic "$1" --property parse.key=true \
        --property key.separator=:
    [ "$(kafka-console-consumer --bootstrap-server="PLAINTEXT://$2" --topic "$1" --group g --from-beginning \
        --max-messages 2 --property print.key=true | sort)" = $'a\t1\nb\t2' ] || die "$1 has other records"
}

# One node. Its certificate has no subjectAltName.
secrets=$work/etc/kafka/secrets
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=broker -keyout "$work/key" \
    -out "$work/certificate" 2>/dev/null
echo 'a secret' >"$secrets/password"
openssl pkcs12 -export -inkey "$work/key" -in "$work/certificate" -passout "file:$secrets/password" -out "$secrets/store"
printf '%s\n' num.partitions=3 broker.rack=file >"$work/mnt/shared/config/server.properties"
refused "KAFKA_SSL_KEY_CREDENTIALS must name a file" env KAFKA_SSL_KEY_CREDENTIALS=missing "$work/etc/confluent/docker/run"
! is_healthy 7 || die "a node that has not started is healthy"
start 7 KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0 KAFKA_BROKER_RACK=variable \
    KAFKA_CONTROLLER_QUORUM_VOTERS=7@localhost:1 KAFKA_ADVERTISED_LISTENERS=CONTROLLER://127.0.0.1:0 \
    KAFKA_SSL_KEYSTORE_FILENAME=store KAFKA_SSL_KEYSTORE_CREDENTIALS=password KAFKA_HEAP_OPTS=-Xmx1G KAFKA_OPTS=-Da=b
ready 7
broker=${address%% *}
read -r -t 60 line <&"${outs[7]}"
for phrase in 'Transitioning from RECOVERY to RUNNING' 'Kafka Server started' '[KafkaServer id=7] started'; do
    [[ $line == *"$phrase"* ]] || die "Testcontainers would wait for '$phrase'"
done
for text in 'no JVM: .*KAFKA_HEAP_OPTS' 'KAFKA_BROKER_RACK overrides broker.rack' 'listener SSL: .* has no subjectAltName'; do
    [ "$(grep -c "$text" "$work/log7")" = 1 ] || die "not one log line says '$text'"
done
is_healthy 7 || die "the node is not healthy: $(cat "$work/said")"
refused "$work/data7" env STELE_READY_FILE="$work/ready7" steled --node 7 --data "$work/data7" --listen 127.0.0.1:0
is_healthy 7 || die "a second steled on its directory made the node unhealthy: $(cat "$work/said")"
start 8 KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0 STELE_READY_FILE="$work/ready7"
ready 8
end 8 TERM
is_healthy 7 || die "another node replaced the ready file: $(cat "$work/said")"
start 8 KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0 STELE_READY_FILE="$work/ready{container}"
ready 8
[ -s "$work/ready$(stat -Lc %i /proc/self/ns/mnt)" ] || die "the ready file is not named after the mount namespace"
is_healthy '{container}' || die "the check does not find the container's file: $(cat "$work/said")"
end 8 KILL
refused "the node is not ready" env STELE_READY_FILE="$work/ready{container}" steled --health
has_cluster_id "$broker" || die "clients do not get CLUSTER_ID"
for _ in 1 2; do
    kafka-topics.sh --bootstrap-server "$broker" --create --if-not-exists --topic orders --config retention.ms=60000
done
[ "$(kafka-topics.sh --list --bootstrap-server "$broker")" = orders ] || die "the list of topics is wrong"
[ "$("$stele" -b "$broker" topic list | awk '$1 == "orders" {print $2}')" = 3 ] || die "the mounted file does not apply"
round_trip greetings "$broker"
kafka-broker-api-versions.sh --bootstrap-server "$broker" >/dev/null
kafka-metadata-quorum.sh --bootstrap-server "$broker" describe --status >/dev/null
refused "--topic-id is not supported" kafka-topics.sh --bootstrap-server "$broker" --describe --topic-id x
refused "use stele acl" kafka-acls.sh --list
end 7 TERM
rm "$work/mnt/shared/config/server.properties"

# Controllers 0 to 2, and brokers 3 and 4 that have no controller listener.
export KAFKA_CONTROLLER_QUORUM_VOTERS=0@127.0.0.1:${ports[0]},1@127.0.0.1:${ports[1]},2@127.0.0.1:${ports[2]}
export KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=2
start_controller() { start "$1" KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS="CONTROLLER://127.0.0.1:${ports[$1]}"; }
for k in 0 1 2; do start_controller "$k"; done
for k in 3 4; do start "$k" KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0; done
for k in 0 1 2 3 4; do ready "$k"; done
broker=${address%% *}
export STELE_BOOTSTRAP=$broker
has_cluster_id "$broker" || die "clients of the cluster do not get CLUSTER_ID"
kafka-topics.sh --bootstrap-server "$broker" --create --topic orders --partitions 6 --replication-factor 2
refused "the cluster has 2 nodes" "$stele" topic create wide -r 3
refused "node 0 has only the controller listener" "$stele" partition reassign orders/0=0,3
round_trip orders "$broker"
! find "$work"/data[012] -name 'orders-*' -o -name '__consumer_offsets-*' | grep . || die "a controller has replicas"
# Node 0 knows its cluster after a restart, and its vote counts.
end 0 TERM
start_controller 0
ready 0
end 1 TERM
"$stele" topic create later
for k in 0 2 3 4; do end "$k" KILL; done
echo "$name: ok"
