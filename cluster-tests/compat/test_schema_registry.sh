#!/usr/bin/env bash
# Apicurio Registry stores Avro, Protobuf and JSON schemas in a topic. After it and a node are killed, it has the same
# ids and compatibility rule, and registers a further version.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"

install apicurio
start_cluster offsets.topic.num.partitions=3 default.replication.factor=3
read -r port management_port < <(python3 -c 'import socket
print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]))')

# By default it listens on every interface, and its settings name a public identity provider and localhost:9092.
start_registry() {
    java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.io.tmpdir="$work" -Dapicurio.import.work-dir="$work" \
        -Dquarkus.http.host=127.0.0.1 -Dquarkus.http.port="$port" \
        -Dquarkus.management.host=127.0.0.1 -Dquarkus.management.port="$management_port" \
        -Dquarkus.oidc.tenant-enabled=false -Dquarkus.oidc.auth-server-url="http://127.0.0.1:$port" \
        -Dquarkus.oidc.token-path="http://127.0.0.1:$port" \
        -Dapicurio.storage.kind=kafkasql -Dapicurio.kafkasql.bootstrap.servers="$peers" \
        -Dapicurio.events.kafka.config.bootstrap.servers="$peers" \
        -jar "$clients/apicurio/dist/quarkus-run.jar" >>"$work/registry.errors" 2>&1 &
    started[0]=$!
    eventually is_ready
}
# Prints the status, and leaves the body in $work/said.
rest() { # PATH CURL_OPTION...
    curl -s --noproxy '*' -m 60 -H 'Content-Type: application/json' -o "$work/said" -w '%{http_code}' \
        "http://127.0.0.1:$port$1" "${@:2}"
}
is_ready() {
    kill -0 "${started[0]}" || die "the registry has exited: $(tail -n 20 "$work/registry.errors")"
    [ "$(port=$management_port rest /health/ready)" = 200 ]
}
# A request to its version of Confluent's API.
expect() { # STATUS PATH CURL_OPTION...
    [ "$(rest "/apis/ccompat/v7$2" "${@:3}")" = "$1" ] || die "$2 did not give status $1: $(cat "$work/said")"
}
register() { # STATUS SUBJECT TYPE SCHEMA
    expect "$1" "/subjects/$2/versions" -d "{\"schemaType\": \"$3\", \"schema\": \"${4//\"/\\\"}\"}"
}
order() { echo '{"type": "record", "name": "Order", "doc": "Zürich", "fields": ['"$1"']}'; } # FIELDS
first_versions() {
    local subject
    for subject in orders payments clicks; do
        expect 200 "/subjects/$subject/versions/1"
        cat "$work/said"
    done
}

start_registry
register 200 orders AVRO "$(order '{"name": "id", "type": "long"}')"
register 200 payments PROTOBUF 'syntax = "proto3"; message Payment { int64 cents = 1; }'
draft=http://json-schema.org/draft-07/schema#
# shellcheck disable=SC2016 # $schema is a keyword of JSON Schema
register 200 clicks JSON '{"type": "object", "properties": {"page": {"type": "string"}}, "$schema": "'"$draft"'"}'
expect 200 /config/orders -X PUT -d '{"compatibility": "BACKWARD"}'
first_versions >"$work/before"
read_topic kafkasql-journal committed | grep -a 'message Payment' >/dev/null || die "the topic lacks a schema"

leader=$(kcat -b "$peers" -L -t kafkasql-journal | sed -n 's/.*partition 0, leader \([0-9]*\),.*/\1/p')
kill_started 0
end "$leader" KILL
start_registry
first_versions | cmp - "$work/before" || die "the schemas or their ids have changed"
register 409 orders AVRO "$(order '{"name": "city", "type": "string"}')"
register 200 orders AVRO "$(order '{"name": "id", "type": "long"}, {"name": "city", "type": "string", "default": ""}')"
expect 200 /subjects/orders/versions
[ "$(cat "$work/said")" = '[1,2]' ] || die "orders has the versions $(cat "$work/said")"
echo "Apicurio Registry: three schemas and a rule, over a killed registry and a killed leader"
kill_started 0
for k in 1 2 3; do [ "$k" = "$leader" ] || end $k TERM; done
