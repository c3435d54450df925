#!/usr/bin/env bash
# The cluster of secure.sh, used as docs/security.md shows. deploy/test.sh runs this, with its daemon, image and ports.
#   test_secure.sh DIRECTORY_OF_THE_PROGRAMS
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
stele=$1/stele
work=$(mktemp -d)
export STELE_SECRETS=$work/secrets COMPOSE_PROJECT_NAME=stelesecure$$
trap '"$here/secure.sh" down --volumes --timeout 5 >/dev/null 2>&1; rm -rf "$work"' EXIT
die() { "$here/secure.sh" logs --tail 10 || true; cat "$work/said"; echo "test_secure: $*"; exit 1; }

# await WHAT COMMAND...
await() {
    local deadline=$((SECONDS + 120))
    until "${@:2}" >"$work/said" 2>&1; do
        [ $SECONDS -lt $deadline ] || die "$1"
        sleep 0.2
    done
}
# refused TEXT COMMAND...
refused() {
    if "${@:2}" >"$work/said" 2>&1 || ! grep -qi "$1" "$work/said"; then die "not refused with '$1': ${*:2}"; fi
}
are_healthy() {
    [ "$("$here/secure.sh" ps -q | xargs docker inspect --format '{{.State.Health.Status}}' | grep -cx healthy)" = 3 ]
}
as_alice() { "$stele" -X sasl.username=alice -X "sasl.password.file=$work/alice.password" "$@"; }

docker run --detach --name "$COMPOSE_PROJECT_NAME" --publish "127.0.0.1:${STELE_PORTS}2:7835" "$STELE_IMAGE" >/dev/null
refused "stop the plaintext cluster first" "$here/secure.sh"
docker rm --force --volumes "$COMPOSE_PROJECT_NAME" >/dev/null

"$here/secure.sh" >"$work/said" 2>&1 || die "secure.sh failed"
[ "$(stat -c %a "$STELE_SECRETS")" = 700 ] || die "other users can read the secrets"
await "the containers are not healthy" are_healthy
export STELE_PROFILE=$STELE_SECRETS/admin.properties
echo "a long password" >"$work/alice.password"
"$stele" user create alice <"$work/alice.password"
"$stele" topic create orders
"$stele" topic create salaries
"$stele" acl add --allow alice --producer --consumer --topic orders --group billing
await "alice cannot produce" as_alice produce orders -l "$work/alice.password"
refused "not allowed\|denied\|authoriz" as_alice produce salaries -l "$work/alice.password"
refused "password" "$stele" -X sasl.username=alice topic list
refused "TLS" env -u STELE_PROFILE "$stele" -b "127.0.0.1:${STELE_PORTS}1" topic list

"$here/secure.sh" down >"$work/said" 2>&1 || die "secure.sh down failed"
"$here/secure.sh" >"$work/said" 2>&1 || die "the second start failed"
await "the new containers are not healthy" are_healthy
await "alice cannot consume" as_alice consume orders --group billing --to end
grep -qx "a long password" "$work/said" || die "the record is gone"
"$here/secure.sh" logs >"$work/said" 2>&1
if grep -qFf <(cat "$STELE_SECRETS"/*.password "$STELE_SECRETS"/node1/*.password) "$work/said"; then die "a password is in the log"; fi
if grep -q "has mode\|subjectAltName" "$work/said"; then die "a file of secure.sh causes a warning"; fi
if grep -q "open beyond" "$work/said"; then die "a SASL listener is reported as open"; fi
echo "secured: the administrator's user may use only its topic, also after a restart"
