#!/usr/bin/env bash
# The example client of docs/protocol.md and the stele command read each other's records.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
stele=$root/build/bin/stele
work=$(mktemp -d)
mkfifo "$work/ready"
"$root/build/bin/steled" --data "$work/data" --listen 127.0.0.1:0 >"$work/ready" 2>"$work/log" &
node=$!
trap 'kill "$node"; wait "$node" || true; rm -rf "$work"' EXIT
read -r -t 60 _ address <"$work/ready" || { cat "$work/log"; exit 1; }
export STELE_BOOTSTRAP=$address
client() { timeout 60 python3 "$root/docs/protocol_client.py" "$address" "$@"; }

"$stele" topic create greetings
diff <(client greetings hello world) <(printf '0 hello\n1 world\n')

# Keyed records, more than one fetch of them, and a log start offset inside a batch.
seq -f 'key:%g' 20000 | "$stele" produce greetings -K :
"$stele" topic trim greetings/0 --before 1 >/dev/null
client greetings last >"$work/read"
[ "$(wc -l <"$work/read")" = 20002 ]
"$stele" consume greetings --to end -f '%o %s\n' | cmp - "$work/read"

if client missing 2>"$work/error"; then exit 1; fi
grep -q 'error code 3$' "$work/error"

# The node accepts the page's Hello frame, and its response begins with api = 1000.
exec 3<>"/dev/tcp/${address/://}"
printf '%b' "$(sed -n '/^A complete Hello frame/,/^## /p' "$root/docs/protocol.md" |
    grep -oE '^([0-9a-f]{2} )+' | sed -E 's/(..) /\\x\1/g' | tr -d '\n')" >&3
[ "$(timeout 10 head -c 11 <&3 | od -An -tx1 -j8)" = " 08 d0 0f" ]
echo "test_protocol: passed"
