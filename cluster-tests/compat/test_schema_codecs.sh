#!/usr/bin/env bash
# Seeded random schemas and values agree in both directions with PyPI's avro and protobuf.
#   [SEEDS=200] test_schema_codecs.sh [DIRECTORY OF THE PROGRAMS]
set -e
here=$(dirname "${BASH_SOURCE[0]}")
"$here/install.sh" serializers
PYTHONPATH=$here/../chaos exec "$here/../../build/compat/serializers/bin/python" -B "$here/schema_codecs.py" "$@"
