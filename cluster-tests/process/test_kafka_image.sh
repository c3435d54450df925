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

launch() { # K COMMAND...
    local fd
    rm -f "$work/out$1" && mkfifo "$work/out$1"
    exec {fd}<>"$work/out$1"
    outs[$1]=$fd
    env KAFKA_NODE_ID="$1" KAFKA_LOG_DIRS="$work/data$1" STELE_READY_FILE="$work/ready$1" "${@:2}" \
        >"$work/out$1" 2>"$work/log$1" &
    nodes[$1]=$!
}
start() { launch "$@" "$work/etc/kafka/docker/run"; } # K VARIABLE...
prints() { # TEXT COMMAND...
    local said
    said=$("${@:2}") || die "${*:2} fails"
    [ "$said" = "$1" ] || die "${*:2} prints: $said"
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
printf '%s\n' 'a\\secret' >"$secrets/password"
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
refused "only once" kafka-topics.sh --bootstrap-server "$broker" --delete --topic orders --topic greetings
refused "use stele acl" kafka-acls.sh --list
refused "use stele topic trim" kafka-delete-records
for tool in kafka-{topics,console-consumer,get-offsets,storage,server-start}; do
    [[ $("$tool" --help) == *"$tool"* && $("$tool" --version) == stele* ]] || die "$tool lacks --help or --version"
done

# Inside the container, no address is needed.
export STELE_READY_FILE=$work/ready7
"$stele" topic create dated -p 2
now=$(date +%s)000
printf '%s\n' a:1 b:2 c:3 | "$stele" produce dated -p 1 -K : --timestamp "$now"
prints "CreateTime:$now%Offset:1%b%2" kafka-console-consumer.sh \
    --topic dated --partition 1 --offset 1 --max-messages 1 --property key.separator=% \
    --property print.timestamp=true --property print.offset=true --property print.key=true
prints $'1\n2\n3' kafka-console-consumer.sh --topic dated --from-beginning --timeout-ms 60000 --max-messages 3
prints '' timeout -s KILL 60 kafka-console-consumer.sh --topic dated --timeout-ms 100
prints '' timeout -s KILL 60 kafka-console-consumer.sh --topic dated --timeout-ms 100 --group idle
refused "before --to was reached" "$stele" consume dated --to 9 --idle-timeout 1
refused "--offset needs --partition" kafka-console-consumer.sh --topic dated --offset 1
prints $'dated:0:0\ndated:1:3' kafka-get-offsets.sh --topic dated
prints $'dated:1:0\norders:0:0' kafka-get-offsets.sh --topic-partitions 'orders:-1,dat.*:1' --time -2
prints dated:1:0 kafka-get-offsets.sh --topic dated --time "$now"
refused "no topic matches" kafka-get-offsets.sh --topic date
cub kafka-ready -b "PLAINTEXT://$broker" 1 20
refused "names a TLS listener" kafka-topics.sh --bootstrap-server "SSL://$broker" --list
refused "names a TLS listener" cub kafka-ready -b "SASL_SSL://$broker" 1 20
printf '%s\n' '{"value":""}' '{"key":"","value":null}' | "$stele" produce dated -p 0 --input json
nulls=(kafka-console-consumer.sh --topic dated --partition 0 --offset 0 --max-messages 2 --property print.key=true)
prints $'null\t\n\tnull' "${nulls[@]}"
prints $'NIL\t\n\tNIL' "${nulls[@]}" --property null.literal=NIL
unset STELE_READY_FILE
end 7 TERM
rm "$work/mnt/shared/config/server.properties"

# A TLS listener with a SCRAM user, as the Testcontainers module for Node.js sets it up, with variables as arguments.
echo 'kafka-storage format -c none --add-scram "SCRAM-SHA-512=[name=app,password=a b]" >&2' >>"$work/etc/confluent/docker/configure"
launch 7 env 'KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG=org.apache.kafka.common.security.scram.ScramLoginModule required;' \
    "$work/etc/confluent/docker/run" KAFKA_LISTENERS=SECURE://127.0.0.1:0,CONTROLLER://127.0.0.1:0 \
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SECURE:SASL_SSL,CONTROLLER:PLAINTEXT KAFKA_SSL_PROTOCOL=TLSv1.2 \
    KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512 KAFKA_SSL_KEYSTORE_FILENAME=store KAFKA_SSL_KEYSTORE_CREDENTIALS=password \
    KAFKA_CREATE_TOPICS=secured:1:1
ready 7
printf '%s\n' security.protocol=SASL_SSL "ssl.ca.location=$work/certificate" ssl.endpoint.identification.algorithm=none \
    sasl.mechanism=SCRAM-SHA-512 sasl.username=app 'sasl.password=a b' | install -m 600 /dev/stdin "$work/client"
prints $'orders\nsecured' kafka-topics.sh --bootstrap-server "SASL_SSL://${address%% *}" --command-config "$work/client" \
    --list --topic 'orders|secured'
end 7 TERM
rm "$work/etc/kafka/scram-users"
launch 7 kafka-server-start.sh "$work/opt/kafka/config/server.properties" \
    --override listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0
ready 7
prints orders kafka-topics.sh --bootstrap-server "${address%% *}" --list --topic orders
end 7 TERM

# The variables of wurstmeister/kafka, and a properties file in a place that is not read.
echo num.partitions=5 >>"$work/opt/kafka/config/server.properties"
start 7 KAFKA_CONTROLLER_LISTENER_NAMES= KAFKA_PORT="${ports[0]}" KAFKA_ADVERTISED_HOST_NAME=127.0.0.2
ready 7
[[ $("$stele" -b "127.0.0.1:${ports[0]}" cluster status) == *"127.0.0.2:${ports[0]}"* ]] || die "the host is not advertised"
grep -q 'config/server.properties is not read' "$work/log7" || die "settings are ignored without a warning"
end 7 TERM

# KAFKA_CREATE_TOPICS. A wrong entry is an error in the log, and the node starts, as wurstmeister/kafka does.
shapes() { "$stele" "${@:2}" topic list | awk -v names="^($1)$" '$1 ~ names {printf "%s:%s ", $1, $2}'; } # NAMES OPTION...
logged() { # K TEXT...: a thread of the node writes its log
    local text deadline=$((SECONDS + 30))
    for text in "${@:2}"; do
        until grep -qE -- "$text" "$work/log$1"; do
            [ $SECONDS -lt $deadline ] || die "node $1 does not log '$text'"
            sleep 0.1
        done
    done
}
alone=(KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0 KAFKA_CONTROLLER_LISTENER_NAMES=)
start 7 "${alone[@]}" KAFKA_CREATE_TOPICS=$'a:2:1, b:1:1:compact,\n c:1:3,d,e:x:1,f:1:0,g/h:1:1,i:1:1:tidy,orders:9:1:compact,'
ready 7
prints 'a:2 b:1 orders:3 ' shapes '[a-i]|orders' -b "$address"
[[ $("$stele" -b "$address" config describe --topic b --changed) == *compact* ]] || die "b is not compacted"
logged 7 'ERROR.*topic c was not created: the cluster has 1 node' "'d' is ignored: write NAME:PARTITIONS:REPLICAS" \
    "'e:x:1'.*PARTITIONS must be" "'f:1:0'.*REPLICAS must be" "'g/h:1:1'.*name" "'i:1:1:tidy'.*cleanup.policy" \
    'WARN.*orders exists.* 3:1, and does not set this cleanup.policy; the entry has 9:1:compact'
echo kept | "$stele" -b "$address" produce a
end 7 KILL
# The separator as wurstmeister's manual spells it, after YAML has read it in double quotes and without them.
for separator in $'$\'\n\'' "\$'\\n'"; do
    start 7 "${alone[@]}" KAFKA_CREATE_TOPICS_SEPARATOR="$separator" KAFKA_CREATE_TOPICS=$'a:2:1\nn:4:1:compact,delete\n'
    ready 7
    prints 'a:2 n:4 ' shapes 'a|n' -b "$address"
    prints kept "$stele" -b "$address" consume a --to end
    ! grep -E 'ERROR|(WARN|steled:).*CREATE_TOPICS' "$work/log7" || die "a restart complains"
    "$stele" -b "$address" topic delete n
    end 7 TERM
done
refused "'d' is ignored" env "${alone[@]}" KAFKA_LOG_DIRS="$work/data7" KAFKA_NODE_ID=7 KAFKA_CREATE_TOPICS=d \
    "$work/etc/kafka/docker/run" --check

# Three nodes with SASL and ACLs, each with a topic of its own.
printf '%s\n' node=node-password | install -m 600 /dev/stdin "$work/users"
for k in 11 12 13; do
    start $k KAFKA_LISTENERS="SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${ports[k - 11]}" \
        KAFKA_CONTROLLER_QUORUM_VOTERS="11@127.0.0.1:${ports[0]},12@127.0.0.1:${ports[1]},13@127.0.0.1:${ports[2]}" \
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT \
        KAFKA_SASL_CREDENTIALS_FILE="$work/users" KAFKA_SUPER_USERS=User:node \
        KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
        KAFKA_CREATE_TOPICS="all:6:3,of$k:1:3"
done
for k in 11 12 13; do
    ready $k
    prints "all:6 of$k:1 " shapes "all|of$k" -b "${address%% *}" -X security.protocol=SASL_PLAINTEXT \
        -X sasl.username=node -X sasl.password=node-password
done
for k in 11 12 13; do end $k KILL; done

# Controllers 0 to 2, and brokers 3 and 4 that have no controller listener.
export KAFKA_CONTROLLER_QUORUM_VOTERS=0@127.0.0.1:${ports[0]},1@127.0.0.1:${ports[1]},2@127.0.0.1:${ports[2]}
export KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=2 KAFKA_CREATE_TOPICS=pair:2:2,single:1:1
start_controller() { start "$1" KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS="CONTROLLER://127.0.0.1:${ports[$1]}"; }
for k in 0 1 2; do start_controller "$k"; done
for k in 0 1 2; do ready "$k"; done
start 3 KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0
deadline=$((SECONDS + 50))
until "$stele" -b "127.0.0.1:${ports[0]}" topic describe single >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || die "a topic that waits holds up the next"
    sleep 0.1
done
! is_healthy 3 || die "a broker is healthy while a topic waits for a second broker"
start 4 KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0 KAFKA_CREATE_TOPICS=wide:1:3 START_TIMEOUT=1
ready 3
prints 'pair:2 single:1 ' shapes 'pair|single' -b "${address%% *}"
ready 4
logged 4 'ERROR.*topic wide was not created'
broker=${address%% *}
export STELE_BOOTSTRAP=$broker
has_cluster_id "$broker" || die "clients of the cluster do not get CLUSTER_ID"
kafka-topics.sh --bootstrap-server "$broker" --create --topic orders --partitions 6 --replication-factor 2
cub kafka-ready -b "$broker" 2 20
refused "2 of 3 brokers" cub kafka-ready -b "$broker" 3 1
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
