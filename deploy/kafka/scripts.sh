#!/usr/bin/env bash
# scripts.sh DIR: puts the scripts of the image for Kafka's users under DIR, at the paths that others expect.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=$1

install -D "$here/run.sh" "$dir/etc/kafka/docker/run"
install -D -t "$dir/opt/kafka/libexec" "$here"/{tool,server,cub,missing,environment}.sh
install -m 644 -t "$dir/opt/kafka/libexec" "$here/missing-tools.txt"
for folder in config config/kraft; do # of Kafka 4, and of Kafka 3
    install -D -m 644 -t "$dir/opt/kafka/$folder" "$here/server.properties"
done
mkdir -p "$dir"/{opt/{kafka/bin,bitnami},etc/kafka/secrets,etc/confluent/docker,mnt/shared/config}
ln -s ../kafka "$dir/opt/bitnami/kafka"

add_tools() { # SCRIPT NAME...
    for name in "${@:2}"; do
        ln -s "../libexec/$1" "$dir/opt/kafka/bin/$name.sh"
        ln -s "../libexec/$1" "$dir/opt/kafka/bin/$name"
    done
}
add_tools tool.sh kafka-{topics,console-producer,console-consumer,get-offsets,broker-api-versions,cluster,metadata-quorum}
add_tools server.sh kafka-{storage,server-start}
mapfile -t missing < <(awk '!/^#/ {print $1}' "$here/missing-tools.txt")
add_tools missing.sh "${missing[@]}"
for name in cub ub; do ln -s ../libexec/cub.sh "$dir/opt/kafka/bin/$name"; done

# The Testcontainers modules for Python, Go and Node.js know only the paths of Confluent's image. They edit the steps
# before the launch, and have nothing to do in them here.
for name in run launch; do ln -s ../../kafka/docker/run "$dir/etc/confluent/docker/$name"; done
for name in bash-config configure ensure; do
    echo '#!/usr/bin/env bash' >"$dir/etc/confluent/docker/$name"
    chmod 755 "$dir/etc/confluent/docker/$name"
done
