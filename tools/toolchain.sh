#!/usr/bin/env bash
# Provides the compilers and interpreters in the versions that Stele requires:  toolchain.sh [--check] TOOL...
# A tool that is missing from PATH, or too old, is installed in build/toolchain. The Makefile puts build/toolchain/bin
# first on PATH. With --check it installs nothing, and exits with 1 if a tool is lacking.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
home=$root/build/toolchain
PATH=$home/bin:$PATH
cd "$root" # where pyenv finds .python-version

declare -A minimum=([cc]='GCC 16 or clang 22' [cmake]=4.4 [python]=3.14 [java]=25 [maven]=3.10 [node]=26 [go]=1.27)
MAVEN_RELEASE=3.10.3

die() { echo "toolchain.sh: $*" >&2 && exit 1; }

# prints_at_least VERSION COMMAND...: judges the first number in the command's output.
prints_at_least() {
    [[ $("${@:2}" 2>/dev/null) =~ [0-9]+(\.[0-9]+)+ ]] && sort --version-sort --check=quiet <<<"$1"$'\n'"${BASH_REMATCH[0]}"
}

has() {
    # shellcheck disable=SC2086 # CC can have several words.
    case $1 in
    cc) ${CC:-cc} -E -x c - &>/dev/null <<<$'#if __GNUC__ < 16 && __clang_major__ < 22\n#error\n#endif' ;;
    cmake | node) prints_at_least "${minimum[$1]}" "$1" --version ;;
    python) prints_at_least "${minimum[$1]}" python3 --version ;;
    java) prints_at_least "${minimum[$1]}" sh -c 'javac --version | sed "s/$/.0/"' ;;
    maven) prints_at_least "${minimum[$1]}" mvn --batch-mode --version ;;
    go) prints_at_least "${minimum[$1]}" go version ;;
    esac
}

# link DIRECTORY PROGRAM...
link() { for program in "${@:2}"; do ln -sf "$1/$program" "$home/bin"; done; }

# from_conda TOOL PACKAGE PROGRAM...
from_conda() {
    command -v micromamba >/dev/null ||
        die "needs $1 ${minimum[$1]} or later. Put it on PATH, or install micromamba, which fetches it from conda-forge."
    micromamba create --quiet --yes --prefix "$home/$1" --override-channels --channel conda-forge "$2=${minimum[$1]}"
    link "$home/$1/bin" "${@:3}"
}

install_cc() {
    [ -z "${CC:-}" ] || die "needs ${minimum[cc]}, or later, and CC is '$CC'. Change or unset CC."
    local clang
    clang=$(command -v clang-22) || die "needs ${minimum[cc]}, or later. Install one, and name it in CC."
    ln -sf "$clang" "$home/bin/cc"
}
install_cmake() {
    python3 -m venv --clear "$home/cmake"
    "$home/cmake/bin/pip" install --quiet --only-binary :all: "cmake~=${minimum[cmake]}.0"
    link "$("$home/cmake/bin/python" -c 'import cmake; print(cmake.CMAKE_BIN_DIR)')" cmake ctest
}
install_python() { from_conda python python python3; }
# This JDK does not read the machine's CAs, so it gets those that were added locally, such as a proxy's.
install_java() {
    local file
    from_conda java openjdk java javac jar jcmd keytool
    for file in /usr/local/share/ca-certificates/*.crt; do
        [ ! -f "$file" ] || keytool -importcert -cacerts -storepass changeit -noprompt -alias "$file" -file "$file"
    done
}
install_node() { from_conda node nodejs node npm; }
install_go() { from_conda go go-nocgo go; }
install_maven() {
    local url=https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$MAVEN_RELEASE
    mkdir -p "$home/maven"
    curl --fail --silent --show-error --location "$url/apache-maven-$MAVEN_RELEASE-bin.tar.gz" |
        tar -xz -C "$home/maven" --strip-components 1
    link "$home/maven/bin" mvn
}

only_checks=false
[ "${1:-}" != --check ] || { only_checks=true && shift; }
for tool; do
    [ -n "${minimum[$tool]:-}" ] || { echo "usage: toolchain.sh [--check] TOOL...; one of ${!minimum[*]}" >&2 && exit 2; }
    ! has "$tool" || continue
    ! $only_checks || exit 1
    echo "installing in build/toolchain: $tool"
    mkdir -p "$home/bin"
    "install_$tool"
    hash -r
    has "$tool" || die "the installed $tool does not run, or is older than ${minimum[$tool]}; delete build/toolchain"
done
