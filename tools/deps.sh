#!/usr/bin/env bash
# Installs the missing packages on Debian 12 or 13:  deps.sh [LEVEL]. Each level up to long includes those above it.
#   build    compiling and running Stele (default)
#   dev      cmocka, for STELE_BUILD_TESTS, ccache and Python
#   test     the benchmark's client libraries, kcat, the harness's Python libraries, and a JDK with Maven for Kafka's tools
#   lint     the linters
#   full     clang and its sanitizers, Chromium, chaos and package
#   long     valgrind, debootstrap and dist
#   hunt     dev, and clang with its sanitizers
#   package  build, and debhelper for the Debian packages
#   bench    test, perf, and Go to build the NATS server
#   compat   test, and what builds and runs the suites of Kafka clients
#   chaos    build, and the network, disk and Kafka tools of the fault-injection harness
#   image    what builds the static programs for this machine's architecture
#   dist     image, and a linker and an emulator for the other architecture
#   publish  what uploads a release
#   docker   chaos, dist, and what deploy/test.sh needs
#   kubernetes  chaos, dist, and the container runtime of deploy/helm/test.sh
# toolchain.sh provides the compiler, CMake and the other languages, where Debian's are too old.
# Where it cannot install, it looks for the programs and libraries of the build, and names the missing ones.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
PATH=$here/../build/toolchain/bin:$PATH

# A word with a colon is not a Debian package: tool:NAME is for toolchain.sh, and python:libraries is the harness's venv.
generate=(gcc make ninja-build pkg-config protobuf-c-compiler python3 tool:cmake)
"$here/toolchain.sh" --check cmake || generate+=(python3-venv ca-certificates)
build=("${generate[@]}" tool:cc libevent-dev libprotobuf-c-dev libisal-dev libssl-dev zlib1g-dev liblz4-dev libzstd-dev
    libsnappy-dev libxxhash-dev uthash-dev libcjson-dev libpcre2-dev libcurl4-openssl-dev libexpat1-dev zstd)
"$here/toolchain.sh" --check cc || build+=(clang-22)
python=(ca-certificates tool:python)
dev=("${build[@]}" "${python[@]}" libcmocka-dev ccache)
test=("${dev[@]}" git procps iproute2 binutils tar curl librdkafka-dev libnats-dev kcat openssl protobuf-compiler
    python:libraries tool:java tool:maven)
lint=("${test[@]}" tool:node clang-format clang-tidy-22 shellcheck checkstyle)
faults=("${python[@]}" git procps iproute2 nftables e2fsprogs mount openssl python:libraries)
image=("${generate[@]}" clang-22 nasm dpkg-dev)
dist=("${image[@]}" "${python[@]}" git curl fakeroot qemu-user-static binutils-aarch64-linux-gnu)
[ "$(uname -m)" != aarch64 ] || dist[-1]=binutils-x86-64-linux-gnu
sanitizers=(clang-22 libclang-rt-22-dev lld-22)
full=("${lint[@]}" "${faults[@]}" "${sanitizers[@]}" chromium chromium-driver debhelper)

level=${1:-build}
case $level in
build) want=("${build[@]}") ;;
dev) want=("${dev[@]}") ;;
test) want=("${test[@]}") ;;
lint) want=("${lint[@]}") ;;
full) want=("${full[@]}") ;;
long) want=("${full[@]}" "${dist[@]}" valgrind debootstrap) ;;
hunt) want=("${dev[@]}" "${sanitizers[@]}" git) ;;
package) want=("${build[@]}" debhelper) ;;
bench) want=("${test[@]}" tool:node tool:go linux-perf) ;;
compat) want=("${test[@]}" tool:node tool:go g++) ;;
chaos) want=("${build[@]}" "${faults[@]}") ;;
image) want=("${image[@]}") ;;
dist) want=("${dist[@]}") ;;
publish) want=("${python[@]}" buildah gh) ;;
docker)
    want=("${build[@]}" "${faults[@]}" "${dist[@]}" debootstrap slirp4netns)
    command -v dockerd >/dev/null || want+=(docker.io)
    docker compose version >/dev/null 2>&1 || command -v docker-compose >/dev/null || want+=(docker-compose)
    ;;
kubernetes)
    want=("${build[@]}" "${faults[@]}" "${dist[@]}" containernetworking-plugins iptables ca-certificates)
    command -v containerd >/dev/null || want+=(containerd runc)
    ;;
*) echo "usage: deps.sh build|dev|test|lint|full|long|hunt|package|bench|compat|chaos|image|dist|publish|docker|kubernetes" >&2 && exit 2 ;;
esac

missing=() tools=()
for package in "${want[@]}"; do
    case $package in
    tool:*) [[ " ${tools[*]} " == *" ${package#*:} "* ]] || tools+=("${package#*:}") ;;
    python:*) ;;
    *) dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep 'ok installed' >/dev/null || missing+=("$package") ;;
    esac
done

# need_of PACKAGE: what the build uses of it, on any distribution. Prints nothing if the build works without it.
need_of() {
    case $1 in
    gcc) echo "program ${CC:-cc}" ;;
    make | pkg-config | python3) echo "program $1" ;;
    ninja-build) echo program ninja ;;
    protobuf-c-compiler) echo program protoc-c ;;
    libprotobuf-c-dev | libisal-dev | libssl-dev | liblz4-dev | libzstd-dev | libxxhash-dev | libcjson-dev)
        echo "library ${1%-dev}"
        ;;
    libevent-dev) echo library libevent_core ;;
    zlib1g-dev) echo library zlib ;;
    libpcre2-dev) echo library libpcre2-8 ;;
    libcurl4-openssl-dev) echo library libcurl ;;
    libexpat1-dev) echo library expat ;;
    libcmocka-dev) echo library cmocka ;;
    libsnappy-dev) echo header snappy-c.h ;;
    uthash-dev) echo header uthash.h ;;
    esac
}
has_program() { command -v "${1%% *}"; }
has_library() { pkg-config --exists "$1"; }
# shellcheck disable=SC2086 # They can have several words.
has_header() { ${CC:-cc} ${CFLAGS:-} -E -x c - <<<"#include <$1>"; }

# check_only REASON: exits with 1 if the build lacks something.
check_only() {
    local kind name absent=() unknown=()
    for package in "${missing[@]}"; do
        read -r kind name <<<"$(need_of "$package")"
        if [ -z "$kind" ]; then
            unknown+=("$package")
        elif ! "has_$kind" "$name" >/dev/null 2>&1; then
            absent+=("  the $kind $name (on Debian: $package)")
        fi
    done
    [[ $level == build || ${#unknown[@]} -eq 0 ]] ||
        echo "deps.sh: $1. If a step fails, install these Debian packages or their equivalents: ${unknown[*]}"
    [ ${#absent[@]} -gt 0 ] || return 0
    printf '%s\n' "deps.sh: $1. Install these, with their development files:" "${absent[@]}"
    exit 1
}

# install_missing [sudo]
install_missing() {
    echo "installing: ${missing[*]}"
    export DEBIAN_FRONTEND=noninteractive
    "$@" apt-get update -qq
    "$@" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

if [ ${#missing[@]} -eq 0 ]; then
    :
elif ! { has_program apt-get && has_program dpkg-query; } >/dev/null; then
    check_only "this machine has no apt" >&2
elif [ "$(id -u)" -eq 0 ]; then
    install_missing
elif has_program sudo >/dev/null; then
    install_missing sudo
else
    check_only "installing packages needs root or sudo" >&2
fi
"$here/toolchain.sh" "${tools[@]}"
cd "$here/.."
[[ " ${want[*]} " != *" python:libraries "* ]] || tools/venv.sh build/python cluster-tests/chaos/requirements.txt
