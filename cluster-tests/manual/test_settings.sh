#!/usr/bin/env bash
# The settings page and the example file are those that the program prints.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
"$root/build/bin/steled" --settings-reference | cmp - "$root/docs/settings.md"
# Every setting is in exactly one table, and the first table has ten.
diff <(grep -oP '^ROW_[A-Z_]+\("\K[^"]+' "$root/node/core/settings.def" | sort) \
    <(grep -oP '^\| `\K[^`]+' "$root/docs/settings.md" | sort)
! grep -x '## Other' "$root/docs/settings.md" || { echo "give those settings a group in host/reference.c" && exit 1; }
[ "$(awk '/^## / { table++ } table == 1 && /^\| `/' "$root/docs/settings.md" | wc -l)" = 10 ]
"$root/build/bin/steled" --settings-example | cmp - "$root/deploy/steled.conf.example"
"$root/build/bin/steled" --check --config "$root/deploy/steled.conf.example"
# The Helm chart has the names of the settings, and the version of the release.
"$root/deploy/helm/setting-names.sh" | cmp - "$root/deploy/helm/stele/setting-names.txt" ||
    { echo "write it anew: deploy/helm/setting-names.sh >deploy/helm/stele/setting-names.txt" && exit 1; }
version=$("$root/build/bin/steled" --version)
grep -qx "appVersion: \"${version#steled }\"" "$root/deploy/helm/stele/Chart.yaml" ||
    { echo "set appVersion in deploy/helm/stele/Chart.yaml to ${version#steled }" && exit 1; }
