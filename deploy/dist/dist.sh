#!/usr/bin/env bash
# Writes a release into build/dist, in place of what is there. docs/packaging.md lists the files.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

rm -rf "$dist"
for each in "${architectures[@]}"; do
    "$scripts/programs.sh" "$each"
    "$scripts/archive.sh" "$each"
    for stage in stele kafka; do "$scripts/image.sh" "$stage" "$each" >/dev/null; done
done

# `helm package` writes the same files, but with the present time.
pack_as_root "$root/deploy/helm" stele | gzip --no-name >"$dist/stele-$version-chart.tgz"
# shellcheck source=/dev/null
"$scripts/sbom.py" --version "$version" --debian-release "$(. /etc/os-release && echo "$VERSION_ID")" \
    "$dist"/*.{tar.gz,oci.tar} >"$dist/stele-$version-sbom.cdx.json"
write_checksums
find "$dist" -type f -printf '%s build/dist/%f\n' | sort -k 2 | awk '{printf "%6.1f MB  %s\n", $1 / 1e6, $2}'
