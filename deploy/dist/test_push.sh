#!/usr/bin/env bash
# Pushes a small image with Stele's settings to a directory, and checks what Podman needs for the health check.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
tar -C "$here" -cf layer push.sh
for arch in amd64 arm64; do
    "$here/oci.py" --dockerfile "$here/../Dockerfile" --stage stele --architecture $arch --name stele:1 --created 0 layer $arch
    tar -C $arch -cf $arch.tar blobs index.json manifest.json oci-layout
done
"$here/push.sh" "dir:$work/pushed" "$work"/*.tar >log 2>&1 || { cat log && exit 1; }
python3 - <<'END'
import json
from pathlib import Path

def read(name):
    return json.loads(Path("pushed", name.removeprefix("sha256:")).read_text())

entries = read("manifest.json")["manifests"]
assert [entry["platform"]["architecture"] for entry in entries] == ["amd64", "arm64"], entries
for entry in entries:
    manifest = read(entry["digest"] + ".manifest.json")
    assert manifest["mediaType"] == "application/vnd.docker.distribution.manifest.v2+json", manifest
    assert read(manifest["config"]["digest"])["config"]["Healthcheck"]["Test"] == ["CMD", "steled", "--health"]
END
echo "test_push: ok"
