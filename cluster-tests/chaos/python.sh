#!/usr/bin/env bash
# Runs a Python program that imports the harness:  python.sh FILE [ARGUMENT...]
# It uses Debian's interpreter, which sees the Python packages that tools/deps.sh installs.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
python=/usr/bin/python3
[ -x "$python" ] || python=python3
PYTHONPATH=$here PYTHONDONTWRITEBYTECODE=1 PATH=$PATH:/usr/sbin:/sbin exec "$python" "$@"
