#!/usr/bin/env bash
# The web console: its API and access rules, its pages in headless Chromium, its decoders and its quoting.
#   test_console.sh [DIRECTORY OF THE PROGRAMS]
set -e
here=$(dirname "${BASH_SOURCE[0]}")
for part in api pages records schemas; do
    "$here/../chaos/python.sh" "$here/../console/test_$part.py" "$@"
done
command -v node >/dev/null || { echo "needs Node.js; run tools/deps.sh full" && exit 77; }
node "$here/../../console/test/test_payload.js"
node "$here/../../console/test/test_shell.js"
