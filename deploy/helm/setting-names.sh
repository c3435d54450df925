#!/usr/bin/env bash
# Prints stele/setting-names.txt, the names that steled knows. The chart warns of others in config and nodeConfig.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
grep -hoE '(^ROW_[A-Z_]+|^IGNORED|^ONLY|SYN)\("[^"]+' "$root/node/core/settings.def" "$root/host/config/config_kafka.def" |
    cut -d'"' -f2 | LC_ALL=C sort -u
