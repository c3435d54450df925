#!/usr/bin/env bash
# docs/walkthrough-takeover.md prints what it shows, with a real Kafka.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=$(realpath "${1:-$root/build/bin}")
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin" "$work/try"

# Maven has Kafka's jars, but not its scripts. Only these see the KAFKA_ variables, of which a takeover would warn.
while read -r script class; do
    printf '#!/usr/bin/env bash\nKAFKA_PEER=%q KAFKA_JAVA_OPTS=%q exec %q tool %s "$@"\n' \
        "$KAFKA_PEER" "$KAFKA_JAVA_OPTS" "$kafka" "$class" >"$work/bin/$script"
    chmod +x "$work/bin/$script"
done <<'END'
kafka-storage.sh kafka.tools.StorageTool
kafka-server-start.sh kafka.Kafka
kafka-console-producer.sh org.apache.kafka.tools.ConsoleProducer
kafka-console-consumer.sh org.apache.kafka.tools.consumer.ConsoleConsumer
END
unset "${!KAFKA_@}"

cd "$work/try"
PATH=$bin:$work/bin:$PATH timeout 300 "$root/cluster-tests/manual/tour.sh" "$root/docs/walkthrough-takeover.md" </dev/null
