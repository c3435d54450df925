#!/usr/bin/env bash
# A CMake project fetches Stele from a local git URL, links the shared and the static library, and uses a running node.
# Stele adds no tests, no cmocka, no compiler flags and no private headers to that project. It compiles and
# installs only the library.
#   test_subproject.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
work=$(mktemp -d)
node=''
trap '[ -z "$node" ] || { kill "$node"; wait "$node"; } || true; rm -rf "$work"' EXIT
die() { echo "test_subproject: $*"; exit 1; }

# A repository with the working tree as its only commit, so that the test sees uncommitted changes.
git init --quiet --bare --initial-branch=main "$work/stele.git"
snapshot() { git -C "$root" --git-dir="$work/stele.git" --work-tree="$root" "$@"; }
snapshot add --all
snapshot -c user.name=test -c user.email=test@example.invalid -c commit.gpgsign=false commit --quiet --message snapshot

mkdir "$work/app"
cp "$root"/client/examples/{produce,consume}.c "$work/app"
cat >"$work/app/CMakeLists.txt" <<CMAKE
cmake_minimum_required(VERSION 4.4)
project(app LANGUAGES C)
enable_testing()
include(FetchContent)
FetchContent_Declare(stele GIT_REPOSITORY "file://$work/stele.git" GIT_TAG main)
FetchContent_MakeAvailable(stele)
add_executable(produce produce.c)
target_link_libraries(produce PRIVATE stele::stele)
add_executable(consume consume.c)
target_link_libraries(consume PRIVATE stele::stele_static)
CMAKE
out=$work/out
CFLAGS='' cmake -S "$work/app" -B "$out" -G 'Unix Makefiles' -DCMAKE_BUILD_TYPE= -DCMAKE_EXPORT_COMPILE_COMMANDS=ON
cmake --build "$out" -j "$(nproc)" >"$work/build.log" 2>&1 || { tail -n 40 "$work/build.log"; die "the build fails"; }

! grep CMOCKA "$out/CMakeCache.txt" || die "Stele looks for cmocka"
ctest --test-dir "$out" --show-only | grep -x 'Total Tests: 0' || die "Stele adds tests to the parent"
! grep -m 1 -e -Werror "$out/compile_commands.json" || die "Stele treats warnings as errors"
commands=$(grep "\"command\".* -c $work/app/" "$out/compile_commands.json")
! grep -E ' -(W|f|D|O|std)' <<<"$commands" || die "compiler flags leak into the parent"
grep -oE " -I${out}[^ ]*" <<<"$commands" | cut -c 4- | while read -r directory; do
    [ "$(ls -m "$directory")" = "stele, stele.h" ] || die "the parent sees more than the public headers in $directory"
done
! objdump -p "$out/consume" | grep 'NEEDED *libstele' || die "stele::stele_static links the shared library"

compiled=$(cd "$out/_deps/stele-build" && find . -name '*.c.o')
! grep -vE '^\./(base|proto|client|host/CMakeFiles/stele_host_client.dir)/' <<<"$compiled" || die "more than libstele is built"
echo "compiled $(wc -l <<<"$compiled") files"
[ "$(wc -l <<<"$compiled")" -le 180 ] || die "libstele needs more than 180 files"
cmake --install "$out" --prefix "$work/prefix" >/dev/null
[ -n "$(find "$work/prefix" -name libstele.so.0)" ] || die "the parent's programs are installed without libstele"
! find "$work/prefix" -not -type d -printf '%P\n' | grep -vE '^(lib[^/]*|include)/' || die "more than libstele is installed"
make -C "$out" help | grep -xF '... steled' >/dev/null || die "the parent cannot build steled on request"

mkfifo "$work/ready"
"$bin/steled" --data "$work/data" --listen 127.0.0.1:0 >"$work/ready" &
node=$!
read -r _ address <"$work/ready"
"$bin/stele" -b "$address" topic create lines -p 1
seq 1 100 | "$out/produce" "$address" lines
"$out/consume" "$address" lines | awk '{print $3}' | diff - <(seq 1 100) || die "the consumer reads other records"
