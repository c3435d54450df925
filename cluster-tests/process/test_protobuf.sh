#!/usr/bin/env bash
# Clients that have only stele.proto: the example of docs/protocol.md, absent fields, and the reasons for refusals.
#   test_protobuf.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_protobuf.py" "$@"
