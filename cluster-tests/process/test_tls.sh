#!/usr/bin/env bash
# TLS on real nodes: clients, failures, reloading, limits, and moving a running cluster to TLS.
#   test_tls.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/tls.py" "$@"
