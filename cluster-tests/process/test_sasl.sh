#!/usr/bin/env bash
# SASL on real nodes: the first administrator, stele user, kcat, failures, and that no secret is shown.
#   test_sasl.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/sasl.py" "$@"
