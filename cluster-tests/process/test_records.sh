#!/usr/bin/env bash
# The options of `stele produce` and `stele consume`: input formats, the JSON round trip, and which lines were stored.
# Also transactions: `stele produce --transactional-id`, `stele txn` and the example copy_once.
# On three nodes, --node and the filters of `stele topic describe`.
#   test_records.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_records.py" "$@"
