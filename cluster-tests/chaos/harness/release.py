"""Builds steled of an earlier release from the git history."""

import shutil
import tempfile
from pathlib import Path

from .common import ROOT, Unavailable, require_programs, run

RELEASE_0_3 = "8958355"


def build_steled(commit: str) -> Path:
    """Returns the program, which is cached in build/releases. The first call takes about a minute."""
    program = ROOT / "build/releases" / commit / "steled"
    if program.exists():
        return program
    require_programs("git", "cmake", "ninja")
    if run("git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}", check=False).returncode != 0:
        raise Unavailable(f"needs a clone whose history has commit {commit}")
    print(f"building steled of commit {commit}", flush=True)
    program.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=program.parent) as directory:
        source = Path(directory)
        run("git", "-C", ROOT, "archive", "--output", source / "source.tar", commit)
        run("tar", "-C", source, "-xf", source / "source.tar")
        run("cmake", "-S", source, "--preset", "release", timeout=300)
        run("cmake", "--build", source / "build/release", "--target", "steled", timeout=1800)
        shutil.move(source / "build/release/bin/steled", program)
    return program
