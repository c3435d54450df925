# shellcheck shell=bash
# Sourced by tests that run Kafka's Java programs, after `root` is set. Installs the jars, or skips the test.
export KAFKA_PEER=${KAFKA_PEER:-${root:?}/build/kafka-peer} LC_ALL=C.UTF-8
export KAFKA_JAVA_OPTS="-XX:+UseSerialGC -XX:TieredStopAtLevel=1"
kafka=$root/cluster-tests/kafka/kafka.sh

if ! timeout 600 "$kafka" install; then
    if "$kafka" answers; then echo "kafka.sh install failed although Maven Central answers" && exit 1; fi
    echo "Maven Central does not answer, and the jars of Kafka are not cached"
    exit 77
fi
