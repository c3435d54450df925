#!/usr/bin/env bash
# scripts.sh DIR: puts the scripts of the image for Kafka's users under DIR, at the paths that others expect.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=$1

install -D "$here/run.sh" "$dir/etc/kafka/docker/run"
install -D "$here/tool.sh" "$dir/opt/kafka/libexec/tool.sh"
mkdir -p "$dir"/{opt/kafka/{bin,config},etc/kafka/secrets,etc/confluent/docker,mnt/shared/config}
for name in topics console-producer console-consumer broker-api-versions cluster metadata-quorum storage server-start \
    configs consumer-groups acls; do
    ln -s ../libexec/tool.sh "$dir/opt/kafka/bin/kafka-$name.sh"
    ln -s ../libexec/tool.sh "$dir/opt/kafka/bin/kafka-$name"
done

# The Testcontainers modules for Python, Go and Node.js know only the paths of Confluent's image. They edit the steps
# before the launch, and have nothing to do in them here.
for name in run launch; do ln -s ../../kafka/docker/run "$dir/etc/confluent/docker/$name"; done
for name in bash-config configure ensure; do
    echo '#!/usr/bin/env bash' >"$dir/etc/confluent/docker/$name"
    chmod 755 "$dir/etc/confluent/docker/$name"
done
