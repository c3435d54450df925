"""Builds steled of an earlier release from the git history."""

import fcntl
import shutil
import tempfile
from pathlib import Path

from .common import ROOT, Unavailable, require_programs, run

RELEASE_0_3 = "8958355"
COMMITS = {"0.3": RELEASE_0_3, "0.4": "3ba8680", "0.5": "cca7d7e7", "0.6": "3a83d58a", "0.7": "9884ac72"}
RELEASES = {name: COMMITS[name] for name in ("0.3", "0.6", "0.7")}  # from which the tests upgrade a cluster


def build_steled(commit: str) -> Path:
    """Returns the program, which is cached in build/releases. It is not optimized, so that it builds quickly."""
    program = ROOT / "build/releases" / commit / "steled"
    program.parent.mkdir(parents=True, exist_ok=True)
    with open(program.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run side by side
        if not program.exists():
            build(commit, program)
    return program


def extract(commit: str, directory: Path, *paths: str) -> None:
    """Writes the files of a commit into a directory: those below `paths`, or all."""
    require_programs("git")
    if run("git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}", check=False).returncode != 0:
        raise Unavailable(f"needs a clone whose history has commit {commit}")
    run("git", "-C", ROOT, "archive", "--output", directory / "source.tar", commit, *paths)
    run("tar", "-C", directory, "-xf", directory / "source.tar")


def build(commit: str, program: Path) -> None:
    require_programs("cmake", "ninja")
    print(f"building steled of commit {commit}", flush=True)
    with tempfile.TemporaryDirectory(dir=program.parent) as directory:
        source = Path(directory)
        extract(commit, source)
        options = ["--preset", "release", "-DCMAKE_C_FLAGS_RELEASE=-O0 -DNDEBUG"]
        if shutil.which("ccache"):
            options.append(f"-DCMAKE_C_COMPILER_LAUNCHER=env;CCACHE_BASEDIR={source};ccache")
        run("cmake", "-S", source, *options, timeout=300)
        run("cmake", "--build", source / "build/release", "--target", "steled", timeout=1800)
        shutil.move(source / "build/release/bin/steled", program)
