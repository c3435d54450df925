#!/usr/bin/env bash
# The C blocks of docs/client.md compile as one file, and every call and constant that the page names is in a header.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
awk '/^```/ { inside = $0 == "```c"; printf "#line %d \"%s\"\n", NR + 1, FILENAME; next } inside' docs/client.md |
    cc -x c -std=c11 -Wall -Wextra -Wpedantic -Werror -I client -fsyntax-only -
names=$(sed '/^## Linking with CMake/,$d' docs/client.md | grep -oE '\b(stele|STELE)_\w+' | sort -u)
for name in $names; do
    grep -qrw "$name" client/stele || { echo "docs/client.md names $name, which no header has" && exit 1; }
done
