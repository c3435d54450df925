#!/usr/bin/env bash
# deploy/Dockerfile, which compiles everything again in a fresh Debian and at another path, must give the images of
# `make dist`: the same files, byte for byte, and the same settings. Needs root, and installs Docker if it is missing.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
[ "$(id -u)" = 0 ] || { echo "needs root" && exit 77; }
choose "$native"
if [ -z "${STELE_UPLINK:-}" ]; then
    "$root/tools/deps.sh" docker >/dev/null 2>&1 || { echo "docker cannot be installed" && exit 77; }
    for stage in stele kafka; do "$scripts/image.sh" "$stage" >/dev/null; done
    exec "$root/deploy/private-docker.sh" "$scripts/test_dockerfile.sh"
fi
work=$(mktemp -d)
here=$root/deploy
export DOCKER_BUILDKIT=0 # which finds a base that only this daemon has

# describe IMAGE: prints its settings, and each file's name, mode, owner and content.
describe() {
    local container files
    files=$(mktemp -d "$work/XXXXXX")
    docker image inspect --format '{{with .Config}}{{json .User}} {{json .Env}} {{json .Entrypoint}} {{json .Cmd}}
        {{json .WorkingDir}} {{json .Volumes}} {{json .ExposedPorts}} {{json .StopSignal}} {{json .Healthcheck}}{{end}}' "$1"
    container=$(docker create "$1")
    docker export "$container" | tar -x --numeric-owner -C "$files"
    docker rm --volumes "$container" >/dev/null
    (cd "$files" && find . -mindepth 1 -printf '%p %M %U:%G %l\n' -type f -exec sha256sum {} + | sort)
}

"$here/base-image.sh"
quietly docker build -f "$here/Dockerfile" -t stele "$root"
quietly docker build -f "$here/Dockerfile" --target kafka -t stele-kafka "$root"
for name in stele stele-kafka; do
    quietly docker load --input "$(image_file "$name")"
    describe "$name:$version" >"$work/released"
    describe "$name:latest" >"$work/built"
    diff "$work/released" "$work/built" || die "$name differs; is this machine's compiler up to date?"
    echo "ok: $name, $(grep -cE '^[0-9a-f]{64} ' "$work/built") equal files"
done

how=(docker-compose)
! docker compose version >/dev/null 2>&1 || how=(docker compose)
STELE_IMAGE=stele-composed quietly "${how[@]}" -f "$root/compose.yaml" build
describe stele:latest >"$work/built"
describe stele-composed | diff "$work/built" - || die "compose builds another image"
echo "ok: compose builds it too"
