#!/usr/bin/env bash
# `stele consume --decode` and `stele produce --subject` against a mock registry.
#   test_schemas.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_schemas.py" "$@"
