#!/usr/bin/env bash
# The image for Kafka's users, as `make dist` writes it, started by the Testcontainers modules for Java and Python, by
# compose files of the kinds that Kafka has as examples, and without any setting. Needs root, installs Docker if it is
# missing, and runs a daemon of its own (private-docker.sh). It prints the time of each first group read.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$here")
files=$here/kafka/test clients=$root/build/testcontainers
[ "$(id -u)" = 0 ] || { echo "needs root" && exit 77; }
if [ -z "${STELE_UPLINK:-}" ]; then
    { "$root/tools/deps.sh" docker && "$root/tools/deps.sh" bench && "$root/tools/deps.sh" test; } >/dev/null 2>&1 || { echo "needs Docker, Maven and venv" && exit 77; }
    if ! cat "$files"/{pom.xml,requirements.txt} | cmp -s - "$clients/versions"; then
        rm -rf "$clients"
        python3 -m venv "$clients/venv"
        "$clients/venv/bin/pip" install --quiet --disable-pip-version-check --requirement "$files/requirements.txt"
        mvn --quiet --file "$files/pom.xml" dependency:copy-dependencies -DoutputDirectory="$clients/jars"
        cat "$files"/{pom.xml,requirements.txt} >"$clients/versions"
    fi
    STELE_IMAGE_FILE=$("$here/dist/image.sh" kafka)
    export STELE_IMAGE_FILE
    exec "$here/private-docker.sh" "$here/test_kafka_image.sh"
fi
work=$(mktemp -d)
die() {
    docker ps --all --quiet | xargs -r -n 1 docker logs --tail 15
    echo "test_kafka_image: $*" && exit 1
}
# await WHAT COMMAND...
await() {
    local deadline=$((SECONDS + 120))
    until "${@:2}" >"$work/said" 2>&1; do
        [ $SECONDS -lt $deadline ] || die "$1: $(cat "$work/said")"
        sleep 0.2
    done
}
how=(docker-compose)
! docker compose version >/dev/null 2>&1 || how=(docker compose)
compose() { "${how[@]}" -p "$kind" -f "$files/$kind.yaml" "$@"; }
inside() { docker exec "$(compose ps -q "$1")" "${@:2}"; }
are_ready() { for service; do inside "$service" steled --health || return 1; done; }
use() { "$clients/venv/bin/python" "$files/test_containers.py" "$@" || die "the Python client fails"; }
up() { compose up --detach >"$work/said" 2>&1 || die "$kind: $(cat "$work/said")"; }
down() { compose down --volumes >/dev/null 2>&1; }

loaded=$(docker load --quiet --input "${STELE_IMAGE_FILE:-$("$here/dist/image.sh" kafka)}" | sed -n 's/^Loaded image: //p')
docker tag "$loaded" stele-kafka
ip link set "$STELE_UPLINK" down # nothing is downloaded from here on
docker tag stele-kafka stele-kafka:8.0.0
echo "image: $(docker image inspect --format '{{.Size}}' stele-kafka | awk '{printf "%.1f MB", $1 / 1e6}')"

docker run --detach --name plain --publish 127.0.0.1:9092:9092 stele-kafka >/dev/null
await "a node without settings is not ready" docker exec plain steled --health
use localhost:9092 1
docker exec plain stele topic create own >/dev/null || die "stele does not find the container's node"
docker exec plain cub kafka-ready -b localhost:9092 1 20 || die "cub does not find the broker"
[ "$(docker exec plain kafka-get-offsets --topic-partitions 'o.*:0-2')" = own:0:0 ] || die "the offsets are wrong"
docker exec plain grep -q 'BEGIN CERTIFICATE' /usr/lib/ssl/cert.pem || die "the image has no CA certificates"
docker stop plain >/dev/null
[ "$(docker inspect --format '{{.State.ExitCode}}' plain)" = 0 ] || die "SIGTERM does not stop the node cleanly"
docker rm --volumes plain >/dev/null

# A volume in the place where apache/kafka or bitnami/kafka stores its data.
for place in /tmp/kraft-combined-logs /bitnami/kafka; do
    for command in 'topic create kept' 'topic describe kept'; do
        docker run --detach --name placed --volume "placed:$place" stele-kafka >/dev/null
        await "the node with a volume on $place is not ready" docker exec placed steled --health
        docker exec placed sh -c "stele $command" >/dev/null || die "the volume on $place does not keep the topic"
        docker rm --force --volumes placed >/dev/null
    done
    docker volume rm placed >/dev/null
done

kind=secured
export SECRETS=$work/secrets
mkdir -m 755 "$SECRETS"
(
    cd "$SECRETS"
    openssl req -x509 -newkey rsa:2048 -noenc -keyout node.key -out node.crt -subj /CN=localhost \
        -addext subjectAltName=DNS:localhost 2>/dev/null
    openssl rand -hex 24 >store-password
    openssl pkcs12 -export -inkey node.key -in node.crt -passout file:store-password -out node.p12
    echo app=app-password >users
    chown 1000 node.p12 store-password users
)
up
await "the secured node is not ready" are_ready broker
login=(-b localhost:17851 -X security.protocol=SASL_SSL -X "ssl.ca.location=$SECRETS/node.crt"
    -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=app)
echo hello | kcat "${login[@]}" -X sasl.password=app-password -P -t secured || die "the user cannot write"
[ "$(inside broker stele consume secured -e)" = hello ] || die "the secured node lacks the record"
! kcat "${login[@]}" -X sasl.password=wrong -L -m 2 >/dev/null 2>&1 || die "a wrong password is accepted"
down

kind=single
up
[ "$(docker wait "$(compose ps -q topics)")" = 0 ] || die "the set-up service fails"
use 127.0.0.1:17851 1
compose kill broker >/dev/null 2>&1
compose down >/dev/null 2>&1
up
[ "$(inside broker kafka-console-consumer.sh --bootstrap-server broker:9094 --topic greetings --from-beginning \
    --max-messages 1)" = hello ] || die "the volume does not keep the record"
down

kind=combined
up
await "the combined nodes are not ready" are_ready node{0,1,2}
use 127.0.0.1:17851 0 1 2
down

kind=isolated
up
await "the controllers and brokers are not ready" are_ready node{1..6}
use 127.0.0.1:17852 4 5 6
inside node4 kafka-topics.sh --bootstrap-server node4:9094 --create --topic wide --partitions 6 --replication-factor 3
compose restart node5 >/dev/null 2>&1 # its listener for other nodes gets another port
is_in_sync() { inside node4 stele -b node4:9094 topic describe --ailing -o json >"$work/ailing" && ! grep '"partition":' "$work/ailing"; }
await "the restarted broker is not ready" are_ready node5
await "the restarted broker does not rejoin its ISRs" is_in_sync
down

# Ryuk and the start-up checks need images from a registry. The daemon's end removes what a failure leaves.
export TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1
export TESTCONTAINERS_CONNECTION_MODE=docker_host
use
# Debian 12's engine is older than the API version that the Java module asks for.
java -XX:TieredStopAtLevel=1 -Dapi.version="$(docker version --format '{{.Server.APIVersion}}')" \
    -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$clients/jars/*" "$files/Containers.java" || die "the Java test fails"
echo "test_kafka_image: ok"
