#!/usr/bin/env bash
# stele reads what confluent-kafka's serializers write, and its deserializers read what stele writes, for Avro,
# Protobuf and JSON Schema. The registry is Apicurio, and a mock for the GUIDs that it lacks.
#   test_serializers.sh [DIRECTORY OF THE PROGRAMS]
set -e
here=$(dirname "${BASH_SOURCE[0]}")
"$here/install.sh" serializers
"$here/install.sh" apicurio
PYTHONPATH=$here/../chaos exec "$here/../../build/compat/serializers/bin/python" -B "$here/serializers.py" "$@"
