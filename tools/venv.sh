#!/usr/bin/env bash
# Makes DIRECTORY a virtual environment of python3 with these requirements, unless it is one:
#   venv.sh DIRECTORY REQUIREMENTS_FILE
set -euo pipefail
wanted=$(python3 -c 'import sys; print(sys.base_prefix, sys.version)' && cat "${2:?usage: venv.sh DIRECTORY FILE}")
[ "$wanted" != "$(cat "$1/installed" 2>/dev/null)" ] || exit 0
python3 -m venv --clear "$1"
"$1/bin/pip" install --quiet --disable-pip-version-check --requirement "$2"
echo "$wanted" >"$1/installed"
