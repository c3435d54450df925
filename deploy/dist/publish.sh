#!/usr/bin/env bash
# Publishes build/dist, after `make dist-sources`, for the tag vVERSION of a repository on GitHub: the images as
# ghcr.io/OWNER/NAME and ghcr.io/OWNER/NAME-kafka, and the files as a release.
# It takes GITHUB_REPOSITORY, GITHUB_REF_NAME, GITHUB_ACTOR and GH_TOKEN from the workflow.
# It has never run against GitHub.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
for variable in GITHUB_REPOSITORY GITHUB_REF_NAME GITHUB_ACTOR GH_TOKEN; do
    [ -n "${!variable:-}" ] || die "set $variable, as .github/workflows/ci.yml does"
done
[ "$GITHUB_REF_NAME" = "v$version" ] || die "the tag is $GITHUB_REF_NAME, but CMakeLists.txt has the version $version"
[ -f "$dist/stele-$version-third-party-sources.tar" ] || die "the licences need the sources too; run: make dist-sources"
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export REGISTRY_AUTH_FILE=$work/login.json
buildah=(buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs)
"${buildah[@]}" login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
for name in stele stele-kafka; do
    files=()
    for each in "${architectures[@]}"; do
        choose "$each"
        files+=("$(image_file "$name")")
    done
    for tag in "$version" latest; do
        "$scripts/push.sh" "docker://ghcr.io/${GITHUB_REPOSITORY,,}${name#stele}:$tag" "${files[@]}"
    done
done
gh release create "v$version" --repo "$GITHUB_REPOSITORY" --verify-tag --title "Stele $version" \
    --notes "Read docs/upgrade.md before you upgrade. docs/packaging.md describes these files." "$dist"/*
