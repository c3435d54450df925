#!/usr/bin/env bash
# Lints every C, shell and Python file that is not in tools/lint-exempt.txt, the files of release 0.3.0.
# Needs the generated headers and compile commands of a build:  lint.sh [BUILD DIRECTORY]  (build/clang)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
build=${1:-build/clang}
venv=build/lint-venv
new_files() { git ls-files "$@" | { grep -vxFf tools/lint-exempt.txt || true; }; }

if [ ! -x "$venv/bin/mypy" ]; then
    python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet ruff==0.6.9 mypy==1.11.2
fi
status=0
new_files '*.sh' | xargs -r shellcheck --external-sources || status=1
new_files '*.py' | xargs -r "$venv/bin/ruff" check --no-cache --quiet || status=1
new_files '*.py' ':!cluster-tests' ':!*/test/*' | xargs -r "$venv/bin/mypy" --strict --cache-dir=/dev/null || status=1
new_files '*.c' | xargs -r -P "$(nproc)" -n 4 clang-tidy --quiet -p "$build" || status=1
exit $status
