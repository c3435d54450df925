#!/usr/bin/env bash
# The settings page and the example file are those that the program prints.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
"$root/build/bin/steled" --settings-reference | cmp - "$root/docs/settings.md"
"$root/build/bin/steled" --settings-example | cmp - "$root/deploy/steled.conf.example"
"$root/build/bin/steled" --check --config "$root/deploy/steled.conf.example"
# The Helm chart has the names of the settings, and the version of the release.
"$root/deploy/helm/setting-names.sh" | cmp - "$root/deploy/helm/stele/setting-names.txt" ||
    { echo "write it anew: deploy/helm/setting-names.sh >deploy/helm/stele/setting-names.txt" && exit 1; }
version=$("$root/build/bin/steled" --version)
grep -qx "appVersion: \"${version#steled }\"" "$root/deploy/helm/stele/Chart.yaml" ||
    { echo "set appVersion in deploy/helm/stele/Chart.yaml to ${version#steled }" && exit 1; }
