#!/usr/bin/env bash
# Every example of client/examples with short and long pauses, with and without the I/O thread; the pool's rebalance.
#   [STELE_PAUSE_SECONDS=125] test_pauses.sh [DIRECTORY OF THE PROGRAMS]
# The default of 12 s exceeds the connection and session timeouts, and 125 s also the request, lock and delivery timeouts.
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_pauses.py" "$@"
