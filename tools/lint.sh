#!/usr/bin/env bash
# Checks the format of every C, JavaScript and CSS file. Lints every C, shell, Python and JavaScript file that
# tools/lint-exempt.txt does not list. Covers untracked files too. Needs a build's headers and compile commands.
#   lint.sh [--changed] [BUILD DIRECTORY]      default: build/dev
# --changed: only the files that changed since the last run that passed.
# The static analyzer, which is most of the cost, runs only on the files that tools/analyzed_files.py prints.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
only_changed=false
[ "${1:-}" != --changed ] || { only_changed=true && shift; }
build=${1:-build/dev}
state=build/lint venv=build/lint-venv node_tools=build/lint-node exempt_list=tools/lint-exempt.txt
status=0

mkdir -p "$state"
touch "$state/started"
declare -A exempt
while read -r file; do
    exempt[$file]=1
    [ -f "$file" ] || { echo "error: $exempt_list names $file, which does not exist" && status=1; }
done <"$exempt_list"

git ls-files -z --cached --others --exclude-standard -- ':!*/corpus/*' >"$state/files"
mapfile -d '' files <"$state/files"
if $only_changed && [ -f "$state/passed" ] &&
    [ -z "$(find tools/{lint.sh,eslint.config.cjs} .clang-{format,tidy} .prettierrc.json -cnewer "$state/passed")" ]; then
    # The change time also catches a file that was renamed.
    mapfile -d '' files < <(find "${files[@]}" -maxdepth 0 -cnewer "$state/passed" -print0 2>/dev/null)
fi

declare -A is_analyzed
tools/analyzed_files.py >"$state/analyzed"
while read -r file; do is_analyzed[$file]=1; done <"$state/analyzed"

formatted=() sources=() headers=() shell=() python=() typed=() javascript=() web=()
for file in "${files[@]}"; do
    [ -f "$file" ] || continue
    [[ $file != *.[ch] ]] || formatted+=("$file")
    [[ ! $file =~ \.([cm]?js|ts|css)$ ]] || web+=("$file")
    [ -z "${exempt[$file]:-}" ] || continue
    first_line=''
    IFS= read -r -n 100 first_line <"$file" || true
    if [[ $file == *.c ]]; then
        sources+=("$file")
    elif [[ $file == *.h ]]; then
        headers+=("$file")
    elif [[ $file == *.sh || $file == *.bash || $first_line =~ ^#!.*[/\ ](ba|da)?sh( |$) ]]; then
        shell+=("$file")
    elif [[ $file == *.py || $first_line == '#!'*python* ]]; then
        python+=("$file")
        [[ $file =~ ^cluster-tests/|(^|/)tests?[/_] ]] || typed+=("$file")
    elif [[ $file == *.js || $file == *.[cm]js ]]; then
        javascript+=("$file")
    fi
done

# each BATCH COMMAND... -- FILE...: runs the command on batches of the files, on all cores.
each() {
    local batch=$1 command=()
    while shift && [ "$1" != -- ]; do command+=("$1"); done
    shift
    [ $# -eq 0 ] || printf '%s\0' "$@" | xargs -0 -P "$(nproc)" -n "$batch" "${command[@]}" || status=1
}

if [ ${#python[@]} -gt 0 ] && [ ! -x "$venv/bin/mypy" ]; then
    python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet ruff==0.6.9 mypy==1.11.2
fi
if [ ${#web[@]} -gt 0 ] && [ ! -x "$node_tools/node_modules/.bin/tsc" ]; then
    mkdir -p "$node_tools"
    npm install --silent --prefix "$node_tools" --ignore-scripts --no-audit --no-fund \
        eslint@9.39.1 @eslint/js@9.39.1 prettier@3.6.2 typescript@5.9.3
fi
# clang-tidy analyzes a file once for each compile command. Keep the one that defines the most macros.
python3 -c '
import json, sys
commands = sorted(json.load(sys.stdin), key=lambda entry: entry["command"].count(" -D"))
json.dump(list({entry["file"]: entry for entry in commands}.values()), sys.stdout)
' <"$build/compile_commands.json" >"$state/compile_commands.json"

each 100 clang-format --dry-run --Werror -- "${formatted[@]}"
each 100 shellcheck --external-sources -- "${shell[@]}"
each 100 "$venv/bin/ruff" check --no-cache --quiet -- "${python[@]}"
rm -rf "$state/mypy" # The files share a new cache, one at a time, because most of the work is the standard library's.
for file in "${typed[@]}"; do
    "$venv/bin/mypy" --strict --no-error-summary --cache-dir="$state/mypy" "$file" || status=1
done
each 100 "$node_tools/node_modules/.bin/prettier" --check --log-level warn -- "${web[@]}"
each 100 env NODE_PATH="$node_tools/node_modules" "$node_tools/node_modules/.bin/eslint" --max-warnings 0 \
    --config tools/eslint.config.cjs -- "${javascript[@]}"
[ ${#web[@]} -eq 0 ] || "$node_tools/node_modules/.bin/tsc" --project console/tsconfig.json || status=1

analyzed_count=0
# tidy CHECKS WARNING -- FILE...: runs clang-tidy, with CHECKS added to those of .clang-tidy and a warning option.
tidy() {
    local file analyzed=() others=()
    # With its default budget of 225,000 nodes for each function, the analyzer spends minutes in uthash's macros.
    local command=(clang-tidy --quiet --extra-arg=-fno-caret-diagnostics -p "$state" "--extra-arg=$2"
        --extra-arg=-Wno-error # as with the analyzer; .clang-tidy makes every warning an error
        --extra-arg={-Xclang,-analyzer-config,-Xclang,max-nodes=20000})
    for file in "${@:4}"; do
        if [ -n "${is_analyzed[$file]:-}" ]; then analyzed+=("$file"); else others+=("$file"); fi
    done
    # One file at a time: from the second on, the analyzer overlooks va_start.
    each 1 "${command[@]}" "--checks=$1" -- "${analyzed[@]}"
    each 8 "${command[@]}" "--checks=$1,-clang-analyzer-*" -- "${others[@]}"
    analyzed_count=$((analyzed_count + ${#analyzed[@]}))
}
tidy '' -Wunused-function -- "${sources[@]}"
# A header does not call its own inline functions, and its structs group their fields by purpose, not by size.
tidy -clang-analyzer-optin.performance.Padding -Wno-unused-function -- "${headers[@]}"

echo "lint: ${#sources[@]} sources, ${#headers[@]} headers, ${#shell[@]} shell scripts, ${#python[@]} Python files," \
    "${#javascript[@]} JavaScript files; the analyzer ran on $analyzed_count files"
[ $status -ne 0 ] || mv "$state/started" "$state/passed"
exit $status
