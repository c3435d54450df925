#!/usr/bin/env bash
# Builds the static steled and stele into build/static/ARCHITECTURE/stele/bin:  programs.sh [ARCHITECTURE]
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
choose "${1:-$native}"
"$scripts/sysroot.sh" "$arch"

echo "$arch: building steled and stele"
[ -f "$cache/stele/build.ninja" ] || quietly cmake -G Ninja -S "$root" -B "$cache/stele" \
    --toolchain "$cache/toolchain.cmake" -DCMAKE_BUILD_TYPE=Release -DSTELE_STATIC=ON
quietly cmake --build "$cache/stele" --target steled stele

# The package records and the licences are true only if every library came from a package that they name.
cd "$cache/stele"
for program in steled stele; do
    sed -n 's/^LOAD \(\/.*\)/\1/p' "$program.map" | sort -u | xargs -r realpath | while read -r file; do
        [[ $file == "$sysroot"/* ]] || die "$program is linked with $file, which is not from packages.txt"
    done
done
