#!/usr/bin/env bash
# Pushes the files of one image, one for each architecture, as a manifest list:  push.sh DESTINATION FILE...
# It reads and writes Docker's media types, because Podman ignores the health check of an image with OCI's.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
buildah=(buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs)
"${buildah[@]}" manifest create list
for file in "${@:2}"; do "${buildah[@]}" manifest add list "docker-archive:$file"; done
"${buildah[@]}" manifest push --all --format v2s2 list "$1"
