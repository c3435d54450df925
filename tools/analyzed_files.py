#!/usr/bin/env python3
"""Prints the C files for the static analyzer: those that changed, and those that include them directly.

A file has changed if it differs from the last commit that is more than STELE_ANALYZE_HOURS (default 6) older than HEAD.
A header in which only comments changed does not select its includers. Every file is printed if the variable is "all",
or if the history has no such commit, as in a shallow clone. Run it at the top of the clone.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

SOURCES = ["*.c", "*.h", "*.def"]
INCLUDE = re.compile(r'^\s*#\s*include "([^"]+)"', re.M)
LITERAL_OR_COMMENT = re.compile(r""""(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|/\*.*?\*/|//[^\n]*""", re.S)


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], text=True, errors="replace")


def paths(command: str, *options: str) -> set[str]:
    return set(git(command, "-z", *options, "--", *SOURCES).split("\0")) - {""}


def read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8", errors="replace")


def code(text: str) -> list[str]:
    """Returns the lines of a C file without comments, except for those that silence clang-tidy."""
    text = LITERAL_OR_COMMENT.sub(lambda found: found[0] if found[0][0] != "/" or "NOLINT" in found[0] else " ", text)
    return [line.strip() for line in text.splitlines() if line.strip()]


def base_commit(hours: int) -> str:
    """Returns the last commit that is more than `hours` older than HEAD, or an empty string."""
    history = [line.split() for line in git("log", "--first-parent", "--format=%ct %H").splitlines()]
    return next((commit for time, commit in history if int(time) < int(history[0][0]) - hours * 3600), "")


def includes(file: str) -> set[str]:
    """Returns the paths that the includes of a file can mean: from the top of the clone, or from the file's folder."""
    names = set(INCLUDE.findall(read(file)))
    return names | {os.path.normpath(os.path.join(os.path.dirname(file), name)) for name in names}


def select(files: set[str], base: str) -> set[str]:
    new = paths("ls-files", "--others", "--exclude-standard")
    new |= paths("diff", "--name-only", "--no-renames", "--diff-filter=A", base)
    edited = paths("diff", "--name-only", "--no-renames", "--diff-filter=M", base)
    headers = {file for file in edited if not file.endswith(".c")}
    commented = {file for file in headers if code(git("show", f"{base}:{file}")) == code(read(file))}
    # Indirect includers are left to `make test-long`: one line of base/err.def would select nine files in ten.
    changed_code = new | (edited - commented)
    return new | edited | {file for file in files if includes(file) & changed_code}


def main() -> None:
    hours = os.environ.get("STELE_ANALYZE_HOURS") or "6"
    if not re.fullmatch(r"all|[0-9]+", hours):
        sys.exit(f"STELE_ANALYZE_HOURS is '{hours}': set it to a whole number of hours, or to 'all'")
    try:
        files = set(filter(os.path.isfile, paths("ls-files", "--cached", "--others", "--exclude-standard")))
        base = "" if hours == "all" else base_commit(int(hours))
    except subprocess.CalledProcessError:
        sys.exit("cannot list the changed files: run this in a git clone that has a commit")
    for file in sorted(select(files, base) if base else files):
        print(file)


if __name__ == "__main__":
    main()
