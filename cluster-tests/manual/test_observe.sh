#!/usr/bin/env bash
# The page of metrics is the one that the program prints.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
"$root/build/bin/steled" --metrics-reference | diff - "$root/docs/metrics.md"
# Every metric is in exactly one table, and the first table has ten.
diff <(grep -oP '^STELE_METRIC[^"]*"\K[^"]+' "$root/base/metrics.def" | sort) \
    <(grep -oP '^\| `\K[^`]+' "$root/docs/metrics.md" | sort)
! grep -x '## Other' "$root/docs/metrics.md" || { echo "give those metrics a group in host/reference.c" && exit 1; }
[ "$(awk '/^## / { table++ } table == 1 && /^\| `/' "$root/docs/metrics.md" | wc -l)" = 10 ]
