#!/usr/bin/env bash
# Checks the format of every C, JavaScript and CSS file. Lints every C, shell, Python, Java and JavaScript file that
# tools/lint-exempt.txt does not list. Covers untracked files too. Needs a build's headers and compile commands.
#   lint.sh [--changed] [--analyze-all] [BUILD DIRECTORY] [FILE...]      default: build/dev, and all files
# --changed: only the files that changed since the last run that passed.
# --analyze-all: the static analyzer also runs on tests and benchmarks.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
only_changed=false build=build/dev tidy_options=() named=()
for argument; do
    if [ "$argument" = --changed ]; then
        only_changed=true
    elif [ "$argument" = --analyze-all ]; then
        tidy_options+=("$argument")
    elif [ -f "$argument/compile_commands.json" ]; then
        build=$(realpath "$argument")
    elif [ -f "$argument" ]; then
        named+=("$(realpath --relative-to="$root" "$argument")")
    else
        echo "lint.sh: '$argument' is not a file, a configured build directory, --changed or --analyze-all" >&2 && exit 2
    fi
done
cd "$root"
PATH=$root/build/toolchain/bin:$PATH
state=build/lint venv=build/lint-venv node_tools=build/lint-node exempt_list=tools/lint-exempt.txt
status=0

mkdir -p "$state"
[ ${#named[@]} -gt 0 ] || touch "$state/started"
declare -A exempt
while read -r file; do
    exempt[$file]=1
    [ -f "$file" ] || { echo "error: $exempt_list names $file, which does not exist" && status=1; }
done <"$exempt_list"

git ls-files -z --cached --others --exclude-standard -- ':!*/corpus/*' >"$state/files"
mapfile -d '' files <"$state/files"
if [ ${#named[@]} -gt 0 ]; then
    files=("${named[@]}")
elif $only_changed && [ -f "$state/passed" ] &&
    [ -z "$(find tools/{lint.sh,lint-requirements.txt,tidy.py,eslint.config.cjs,checkstyle.xml} .clang-{format,tidy} \
        .prettierrc.json ruff.toml -cnewer "$state/passed")" ]; then
    # The change time also catches a file that was renamed.
    mapfile -d '' files < <(find "${files[@]}" -maxdepth 0 -cnewer "$state/passed" -print0 2>/dev/null)
fi

formatted=() sources=() headers=() shell=() python=() typed=() java=() javascript=() web=()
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
    elif [[ $file == *.java ]]; then
        java+=("$file")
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

[ ${#python[@]} -eq 0 ] || tools/venv.sh "$venv" tools/lint-requirements.txt
node_packages=(eslint@10.17.0 @eslint/js@10.0.1 prettier@3.10.3 typescript@7.1.2)
if [[ ${#web[@]} -gt 0 && $(cat "$node_tools/installed" 2>/dev/null) != "${node_packages[*]}" ]]; then
    mkdir -p "$node_tools"
    npm install --silent --prefix "$node_tools" --ignore-scripts --no-audit --no-fund "${node_packages[@]}"
    echo "${node_packages[*]}" >"$node_tools/installed"
fi

each 100 clang-format --dry-run --Werror -- "${formatted[@]}"
each 100 shellcheck --external-sources -- "${shell[@]}"
each 100 checkstyle -c tools/checkstyle.xml -- "${java[@]}"
each 100 "$venv/bin/ruff" check --no-cache --quiet -- "${python[@]}"
rm -rf "$state/mypy" # The files share a new cache, one at a time, because most of the work is the standard library's.
for file in "${typed[@]}"; do
    "$venv/bin/mypy" --strict --no-error-summary --cache-dir="$state/mypy" "$file" || status=1
done
each 100 "$node_tools/node_modules/.bin/prettier" --check --log-level warn -- "${web[@]}"
each 100 env NODE_PATH="$node_tools/node_modules" "$node_tools/node_modules/.bin/eslint" --max-warnings 0 \
    --config tools/eslint.config.cjs -- "${javascript[@]}"
[ ${#web[@]} -eq 0 ] || "$node_tools/node_modules/.bin/tsc" --project console/tsconfig.json || status=1

[ $((${#sources[@]} + ${#headers[@]})) -eq 0 ] ||
    tools/tidy.py "${tidy_options[@]}" "$build" "${sources[@]}" "${headers[@]}" || status=1

echo "lint: ${#sources[@]} sources, ${#headers[@]} headers, ${#shell[@]} shell scripts, ${#python[@]} Python files," \
    "${#java[@]} Java files, ${#javascript[@]} JavaScript files"
[[ $status -ne 0 || ${#named[@]} -gt 0 ]] || mv "$state/started" "$state/passed"
exit $status
