#!/usr/bin/env bash
# Runs a Python program that imports the harness:  python.sh FILE [ARGUMENT...]
# It uses the virtual environment in which tools/deps.sh installs requirements.txt.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
python=${here%/*/*}/build/python/bin/python
[ -x "$python" ] || python=python3
PYTHONPATH=$here PYTHONDONTWRITEBYTECODE=1 PATH=$PATH:/usr/sbin:/sbin exec "$python" "$@"
