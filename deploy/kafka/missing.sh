#!/usr/bin/env bash
# Installed under the name of each tool in missing-tools.txt. It fails, and names what to use instead.
set -euo pipefail
tool=$(basename "$0" .sh)
echo "$tool: this image has no Java tools; $(sed -n "s/^$tool //p" "$(dirname "$(realpath "$0")")/missing-tools.txt")" >&2
exit 2
