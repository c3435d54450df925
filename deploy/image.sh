#!/usr/bin/env bash
# Builds an image of deploy/Dockerfile from programs that were built on this Debian machine. It compiles nothing and
# needs no base image.
#   image.sh DIRECTORY_OF_THE_PROGRAMS [TARGET [NAME]]     TARGET is stele (the default) or kafka
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
programs=${1:?usage: image.sh DIRECTORY_OF_THE_PROGRAMS [stele|kafka [NAME]]} target=${2:-stele}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022

case $target in
stele) "$here/root.sh" "$work/root" "$programs/steled" "$programs/stele" ;;
kafka) "$here/kafka/root.sh" "$work/root" "$programs/steled" "$programs/stele" ;;
*) echo "image.sh: the targets are stele and kafka" >&2 && exit 2 ;;
esac
# The target's own stage, with its files added from an archive, which keeps their owners.
tar -C "$work/root" -cf "$work/root.tar" .
rm -rf "$work/root"
awk -v target="$target" '$1 == "FROM" {is_wanted = $NF == target} is_wanted {print $1 == "COPY" ? "ADD root.tar /" : $0}' \
    "$here/Dockerfile" >"$work/Dockerfile"
DOCKER_BUILDKIT=${DOCKER_BUILDKIT:-0} docker build --quiet --tag "${3:-${target/kafka/stele-kafka}}" "$work"
