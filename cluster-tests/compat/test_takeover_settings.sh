#!/usr/bin/env bash
# Takes over a node of Kafka 3.9, sets every run-time setting to its bounds, removes what the plan refuses, and gives the
# node back. Kafka 3.9, and then Kafka 4.4 on the same files, must start and apply all the rest.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"
# shellcheck source=cluster-tests/process/takeover_lib.sh
. "$root/cluster-tests/process/takeover_lib.sh"

install python
install broker-3.9.1
KAFKA_PORT=$("$kafka" free-port)
export KAFKA_PORT KAFKA_NODES=$work KAFKA_HEAP=256m STELE_BOOTSTRAP=127.0.0.1:$((KAFKA_PORT + 1))
config=$work/node1/server.properties
bounds() { "$clients/python/bin/python" "$here/setting_bounds.py" "$1" "$stele" "$root/docs/settings.md" "$work"; }

tar -xf "$root/takeover/test/samples/kafka-3.9.1.tar.zst" --no-same-owner -C "$work"
sed -i "s/:19091/:$((KAFKA_PORT + 1))/; s/:29091/:$((KAFKA_PORT + 10001))/; s|node1/|$work/&|g" "$config"
takeover plan "$work/node1/data" --config "$config" --to "$work/plan.bin" --leave-out
takeover apply "$work/plan.bin" --config "$config" --leave-out --yes
begin_from 1 "$config"
ready 1
bounds set || die "cannot set the bounds"
end 1 TERM
takeover plan "$work/node1/data" --to "$work/back.bin"
takeover give-back "$work/back.bin" --config "$config" --yes

for peer in "$clients/broker-3.9.1" "$KAFKA_PEER"; do
    KAFKA_PEER=$peer "$kafka" restart 1 || { "$kafka" stop && die "$peer does not start: $(tail -n 20 "$work/node1/out.log")"; }
    started[1]=$("$kafka" pid 1)
    bounds check || die "$peer does not apply what was given back"
    ! grep -E 'ConfigException|could not be applied|will be ignored' "$work/node1/out.log" || die "$peer refuses a config"
    takeover apply --dry-run --config "$config" --leave-out
    said 'replicas: '
    "$kafka" stop
    unset "started[1]"
done
