#!/usr/bin/env bash
# Who a TLS client is, on real nodes: a listener's own settings, the names of certificates, and PKCS12 stores.
#   test_tls_identity.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/tls_identity.py" "$@"
