#!/usr/bin/env python3
"""Writes an OCI image layout from one layer and the settings of a stage of a Dockerfile.

The layout also has the manifest.json that Docker before release 25 loads. The same input gives the same bytes.
"""

import argparse
import gzip
import hashlib
import json
import shlex
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

MEDIA_TYPE = "application/vnd.oci.image."


def stage_instructions(dockerfile: Path, stage: str) -> list[tuple[str, str]]:
    instructions = []
    is_in_stage = False
    for line in dockerfile.read_text().replace("\\\n", " ").splitlines():
        word, _, rest = line.strip().partition(" ")
        if word == "FROM":
            is_in_stage = rest == f"scratch AS {stage}"
        elif is_in_stage and word and not word.startswith("#"):
            instructions.append((word, rest.strip()))
    if not instructions:
        sys.exit(f"oci.py: {dockerfile} has no stage 'FROM scratch AS {stage}'")
    return instructions


def health_check(text: str) -> dict[str, Any]:
    options, _, command = text.partition("CMD ")
    check: dict[str, Any] = {"Test": ["CMD", *json.loads(command)]}
    for option in options.split():
        name, _, value = option.removeprefix("--").partition("=")
        number = int(value) if name == "retries" else int(value.removesuffix("s")) * 10**9
        check[name.title().replace("-", "")] = number
    return check


def container_config(instructions: list[tuple[str, str]]) -> dict[str, Any]:
    texts = {"USER": "User", "WORKDIR": "WorkingDir", "STOPSIGNAL": "StopSignal"}
    config: dict[str, Any] = {}
    for word, text in instructions:
        if word in texts:
            config[texts[word]] = text
        elif word in ("CMD", "ENTRYPOINT"):
            config[word.title()] = json.loads(text)
        elif word == "ENV":
            config.setdefault("Env", []).extend(shlex.split(text))
        elif word == "EXPOSE":
            config.setdefault("ExposedPorts", {}).update({f"{port}/tcp": {} for port in text.split()})
        elif word == "VOLUME":
            paths = json.loads(text) if text.startswith("[") else text.split()
            config.setdefault("Volumes", {}).update({path: {} for path in paths})
        elif word == "HEALTHCHECK":
            config["Healthcheck"] = health_check(text)
        elif word != "COPY":  # the layer stands for it
            sys.exit(f"oci.py: cannot translate the instruction {word}; add it to container_config")
    return config


def encode(value: object) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def blob_path(descriptor: dict[str, Any]) -> str:
    return "blobs/" + str(descriptor["digest"]).replace(":", "/")


def add_blob(layout: Path, kind: str, content: bytes) -> dict[str, Any]:
    descriptor = {"mediaType": MEDIA_TYPE + kind, "digest": digest(content), "size": len(content)}
    (layout / blob_path(descriptor)).write_bytes(content)
    return descriptor


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dockerfile", type=Path, required=True)
    parser.add_argument("--stage", required=True)
    parser.add_argument("--architecture", required=True)
    parser.add_argument("--name", required=True, help="NAME:TAG")
    parser.add_argument("--created", type=int, required=True, help="seconds since 1970")
    parser.add_argument("layer", type=Path, help="a tar archive")
    parser.add_argument("layout", type=Path, help="the new directory")
    args = parser.parse_args()

    (args.layout / "blobs/sha256").mkdir(parents=True)
    files = args.layer.read_bytes()
    created = datetime.fromtimestamp(args.created, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    platform = {"architecture": args.architecture, "os": "linux"}
    image = platform | {
        "created": created,
        "config": container_config(stage_instructions(args.dockerfile, args.stage)),
        "rootfs": {"type": "layers", "diff_ids": [digest(files)]},
        "history": [{"created": created, "created_by": "make dist"}],
    }
    config = add_blob(args.layout, "config.v1+json", encode(image))
    layer = add_blob(args.layout, "layer.v1.tar+gzip", gzip.compress(files, compresslevel=6, mtime=0))
    body = {"schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json", "config": config, "layers": [layer]}
    manifest = add_blob(args.layout, "manifest.v1+json", encode(body))
    manifest["platform"] = platform
    manifest["annotations"] = {
        "io.containerd.image.name": "docker.io/library/" + args.name,  # how Docker spells a name without a registry
        "org.opencontainers.image.ref.name": args.name.partition(":")[2],
    }
    documents = {
        "oci-layout": {"imageLayoutVersion": "1.0.0"},
        "index.json": {"schemaVersion": 2, "mediaType": MEDIA_TYPE + "index.v1+json", "manifests": [manifest]},
        "manifest.json": [{"Config": blob_path(config), "Layers": [blob_path(layer)], "RepoTags": [args.name]}],
    }
    for name, document in documents.items():
        (args.layout / name).write_bytes(encode(document))


if __name__ == "__main__":
    main()
