#!/usr/bin/env python3
"""Prints a CycloneDX SBOM of a release's archives and images, from the package records inside each of them."""

import argparse
import hashlib
import json
import tarfile
from email.parser import HeaderParser
from pathlib import Path
from typing import Any
from urllib.parse import quote

Component = dict[str, Any]


def read(archive: tarfile.TarFile, name: str) -> str:
    file = archive.extractfile(name)
    assert file is not None, f"{name} is no file"
    return file.read().decode()


def package_records(path: Path) -> str:
    with tarfile.open(path) as archive:
        if not path.name.endswith(".oci.tar"):
            return read(archive, path.name.removesuffix(".tar.gz") + "/share/doc/stele/licenses/packages")
        [name] = json.loads(read(archive, "manifest.json"))[0]["Layers"]
        with tarfile.open(fileobj=archive.extractfile(name)) as layer:
            return read(layer, "./var/lib/dpkg/status")


def package_component(record: str, debian_release: str) -> Component:
    fields = HeaderParser().parsestr(record)
    name, version = fields["Package"], fields["Version"]
    url = f"pkg:deb/debian/{quote(name)}@{quote(version)}?arch={fields['Architecture']}&distro=debian-{debian_release}"
    if "Source" in fields:  # NAME, or NAME (VERSION); advisories name the source package
        url += "&upstream=" + quote(fields["Source"].replace(" (", "@").removesuffix(")"))
    return {"type": "library", "bom-ref": url, "name": name, "version": version, "purl": url}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", required=True)
    parser.add_argument("--debian-release", required=True, help="such as 12")
    parser.add_argument("files", type=Path, nargs="+")
    args = parser.parse_args()

    components: dict[str, Component] = {}
    dependencies = {"stele": [path.name for path in args.files]}
    for path in args.files:
        components[path.name] = {
            "type": "container" if path.name.endswith(".oci.tar") else "application",
            "bom-ref": path.name,
            "name": path.name,
            "version": args.version,
            "hashes": [{"alg": "SHA-256", "content": hashlib.sha256(path.read_bytes()).hexdigest()}],
        }
        records = package_records(path).strip().split("\n\n")
        parts = [package_component(record, args.debian_release) for record in records]
        components |= {part["bom-ref"]: part for part in parts}
        dependencies[path.name] = [part["bom-ref"] for part in parts]
    debian = {"type": "operating-system", "bom-ref": "debian", "name": "debian", "version": args.debian_release}
    components["debian"] = debian

    stele = {"type": "application", "bom-ref": "stele", "name": "stele", "version": args.version}
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": stele | {"licenses": [{"license": {"id": "Apache-2.0"}}]}},
        "components": [components[name] for name in sorted(components)],
        "dependencies": [{"ref": name, "dependsOn": parts} for name, parts in dependencies.items()],
    }
    print(json.dumps(document, indent=2))


if __name__ == "__main__":
    main()
