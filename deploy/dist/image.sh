#!/usr/bin/env bash
# Writes an image of deploy/Dockerfile into build/dist, without Docker, and prints the file's path. It first builds the
# programs if they have changed.
#   image.sh stele|kafka [ARCHITECTURE]
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
stage=${1:-}
choose "${2:-$native}"
case $stage in
stele) name=stele lay_out=$root/deploy/root.sh ;;
kafka) name=stele-kafka lay_out=$root/deploy/kafka/root.sh ;;
*) die "usage: image.sh stele|kafka [ARCHITECTURE]" ;;
esac
"$scripts/programs.sh" "$arch" >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# shellcheck disable=SC2016 # The inner shell expands them.
fakeroot bash -ec "$(declare -f pack)"'; "$0" "$1" "$2" >&2 && pack "$1" .' "$lay_out" "$work/root" "$arch" \
    >"$work/layer.tar"
"$scripts/oci.py" --dockerfile "$root/deploy/Dockerfile" --stage "$stage" --architecture "$arch" \
    --name "$name:$version" --created "$SOURCE_DATE_EPOCH" "$work/layer.tar" "$work/image"
mkdir -p "$dist"
file=$(image_file "$name")
pack_as_root "$work/image" blobs index.json manifest.json oci-layout >"$file"
echo "$file"
