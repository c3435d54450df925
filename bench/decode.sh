#!/usr/bin/env bash
# Decodes Avro records to JSON lines with stele and with confluent-kafka, because Debian's kcat has no Avro.
#   [RECORDS=1000000] decode.sh [DIRECTORY OF THE PROGRAMS]
set -e
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
"$root/cluster-tests/compat/install.sh" serializers
PYTHONPATH=$root/cluster-tests/chaos exec "$root/build/compat/serializers/bin/python" -B \
    "$root/cluster-tests/compat/decode_speed.py" "${1:-$root/build/release/bin}"
