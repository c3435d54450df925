#!/usr/bin/env bash
# Adds to a finished build/dist the source packages that the LGPL and the GPL oblige its publisher to provide.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
name=stele-$version-third-party-sources
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for each in "${architectures[@]}"; do
    choose "$each"
    for package in $(packages_with copyleft); do download_source "$package" "$work/$name"; done
done
pack_as_root "$work" "$name" >"$dist/$name.tar"
write_checksums
echo "build/dist/$name.tar"
