#!/usr/bin/env bash
# Installs the missing packages on Debian 12 or 13:  deps.sh [LEVEL]. Each level but docker includes those above it.
#   build    compiling and running Stele (default)
#   dev      cmocka, for STELE_BUILD_TESTS
#   test     the linters, and librdkafka for the benchmark client
#   full     clang, its sanitizers, and a JDK with Maven for Kafka's tools
#   long     valgrind and debootstrap
#   docker   only what deploy/test.sh needs
set -euo pipefail

build=(gcc make cmake ninja-build pkg-config libevent-dev protobuf-c-compiler libprotobuf-c-dev libisal-dev
    zlib1g-dev liblz4-dev libzstd-dev libsnappy-dev libxxhash-dev uthash-dev libcjson-dev libpcre2-dev python3 zstd)
dev=("${build[@]}" libcmocka-dev)
test=("${dev[@]}" git clang-format clang-tidy shellcheck python3-venv binutils tar librdkafka-dev)
full=("${test[@]}" clang libclang-rt-dev)
command -v javac >/dev/null || full+=(default-jdk-headless)
command -v mvn >/dev/null || full+=(maven)

case ${1:-build} in
build) want=("${build[@]}") ;;
dev) want=("${dev[@]}") ;;
test) want=("${test[@]}") ;;
full) want=("${full[@]}") ;;
long) want=("${full[@]}" valgrind debootstrap) ;;
docker)
    want=(debootstrap)
    command -v dockerd >/dev/null || want+=(docker.io)
    docker compose version >/dev/null 2>&1 || command -v docker-compose >/dev/null || want+=(docker-compose)
    ;;
*) echo "usage: deps.sh build|dev|test|full|long|docker" >&2 && exit 2 ;;
esac

missing=()
for package in "${want[@]}"; do
    dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing+=("$package")
done
[ ${#missing[@]} -eq 0 ] && exit 0

sudo=()
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || { echo "deps.sh: run as root, or install: ${missing[*]}" >&2; exit 1; }
    sudo=(sudo)
fi
echo "installing: ${missing[*]}"
export DEBIAN_FRONTEND=noninteractive
"${sudo[@]}" apt-get update -qq
"${sudo[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
