#!/usr/bin/env bash
# Follows "Setting up Keycloak" in docs/oauth.md with a real Keycloak. It needs root, Java 25 or later, Maven, 600 MB
# of memory and a few minutes, so no make target runs it.
#   run.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
"$root/cluster-tests/compat/install.sh" keycloak
# By default Keycloak listens on every interface, and its first start looks for the system's D-Bus socket. Its script
# would also leave the JVM behind when it is killed.
exec unshare --net --pid --kill-child --mount-proc \
    bash -c 'ip link set lo up && mount -t tmpfs none /run && exec "$@"' - \
    "$root/cluster-tests/chaos/python.sh" "$root/cluster-tests/keycloak/keycloak.py" "$@"
