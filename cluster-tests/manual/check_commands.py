#!/usr/bin/env python3
"""Verifies that a check runs every command in README.md and the pages in docs/. Needs no build.

A command is:
- every line of a fenced block marked sh, bash or shell; a trailing backslash continues the line;
- a code span, an indented line or a line of an unmarked fenced block, if its first word is a program.

Blocks with any other mark (text, python, ...) hold no commands. tour.sh runs the blocks that follow a
"<!-- tour -->" comment, and all sh blocks of a page with "<!-- walkthrough -->". cluster-tests/process/operations.py
runs those that follow "<!-- procedure -->". Every other command needs a row in commands.txt, except in the tables of
docs/kafka-commands.md, which only name equivalents.

On every page, the subcommand and the options of a `stele` command must be in its manual page: the text of --help.
"""

import fnmatch
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = {"make", "stele", "steled", "stele-sim", "cc", "cmake", "ctest", "export", "kill", "apt-cache", "docker"}
PROGRAMS |= {"helm", "kubectl"}
# These count only with arguments. The list is fixed, so that the result does not depend on what a machine has installed.
TOOLS = {"apt", "apt-get", "awk", "bash", "cat", "chmod", "chown", "clang", "cp", "curl", "df", "dpkg", "du", "gcc", "git"}
TOOLS |= {"go", "grep", "ip", "java", "journalctl", "jq", "keytool", "ln", "ls", "mkdir", "mount", "mv", "nft", "npm"}
TOOLS |= {"openssl", "pip", "pkg-config", "python3", "rm", "sed", "sh", "ss", "sysctl", "systemctl", "tar", "valgrind"}


def starts_with_program(text: str, is_whole_line: bool) -> bool:
    words = text.split()
    while words and re.fullmatch(r"[A-Z_]+=\S*", words[0]):
        words.pop(0)
    if not words:
        return False
    first, has_arguments = words[0], len(words) > 1
    if first.startswith("build/"):
        return is_whole_line or has_arguments or "/bin/" in first
    if "/" in first:
        return (ROOT / first).is_file() and os.access(ROOT / first, os.X_OK)
    if first in PROGRAMS:
        return is_whole_line or has_arguments
    # A word followed by a number is a row of figures, even if a program has that name.
    return has_arguments and not words[1][0].isdigit() and first in TOOLS


def commands(page: Path) -> Iterator[tuple[int, str, bool]]:
    """Yields the line number and text of each command, and whether cluster-tests/manual/tour.sh runs it."""
    language = None  # of the open fenced block
    is_toured = False
    pending = ""
    lines = page.read_text(encoding="utf-8").splitlines()
    is_walkthrough = "<!-- walkthrough -->" in lines
    for number, raw in enumerate(lines, 1):
        line = raw.strip()
        text = re.sub(r"(^|\s+)#.*", "", line)
        if line.startswith("```"):
            is_toured = is_toured and language is None
            language = line[3:] if language is None else None
        elif language in ("sh", "bash", "shell", ""):
            if text.endswith("\\"):
                pending += text[:-1].rstrip() + " "
                continue
            text, pending = pending + text, ""
            if text and (language or starts_with_program(text, True)):
                yield number, text, is_toured or (is_walkthrough and language == "sh")
        elif language is None:
            is_toured = line in ("<!-- tour -->", "<!-- procedure -->")
            if re.match(r"    \S", raw) and starts_with_program(text, True):
                yield number, text, False
            for span in re.findall(r"`([^`]+)`", line):
                if starts_with_program(span, False):
                    yield number, span, False


def stele_options() -> dict[str, set[str]]:
    """Maps each subcommand, such as "topic create", to its options."""
    manual = (ROOT / "docs/man/stele.1").read_text(encoding="utf-8").replace("\\-", "-")
    own, common = manual.split(".SH OPTIONS OF EVERY COMMAND")
    options = {}
    for section in own.split(".SS stele ")[1:]:
        lines = re.findall(r"^\.B -.*|also spelled .*", section + common, re.MULTILINE)
        options[section.split("\n")[0]] = set(re.findall(r"(?<= )--?[A-Za-z][\w-]*", " ".join(lines)))
    return options


def unknown_words(text: str, options: dict[str, set[str]]) -> Iterator[str]:
    for call in re.findall(r"(?:^|\| |-- )stele ([a-z][^|]*)", text):
        words = call.split()
        name = " ".join(words[:2]) if " ".join(words[:2]) in options else words[0]
        if name in options:
            yield from (word for word in words if re.fullmatch(r"--?[A-Za-z][\w-]*", word) and word not in options[name])
        elif len(words) > 1 or not any(known.startswith(name + " ") for known in options):
            yield " ".join(words[:2])


def main() -> int:
    table = (ROOT / "cluster-tests/manual/commands.txt").read_text(encoding="utf-8").splitlines()
    rows = [line.split(" | ", 2) for line in table if line and not line.startswith("#")]
    found = [
        (f"{page.relative_to(ROOT)}:{number}", text, is_toured)
        for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
        for number, text, is_toured in commands(page)
    ]
    toured = {text for _, text, is_toured in found if is_toured}
    errors, used = [], set()
    options = stele_options()
    for place, text, _ in found:
        errors += [f"{place}: stele has no '{word}'" for word in unknown_words(text, options)]
        if text in toured or place.startswith("docs/kafka-commands.md:"):
            continue
        matches = [row[0] for row in rows if fnmatch.fnmatchcase(text, row[0].replace("[", "[[]"))]
        if not matches:
            errors.append(f"{place}: no check runs '{text}'; add a row to cluster-tests/manual/commands.txt")
        used.update(matches)
    for pattern, file, text in rows:
        if pattern not in used:
            errors.append(f"cluster-tests/manual/commands.txt: no page shows '{pattern}'; remove its row")
        if file != "-" and not ((ROOT / file).is_file() and text in (ROOT / file).read_text(encoding="utf-8")):
            errors.append(f"cluster-tests/manual/commands.txt: {file} does not contain '{text}'")
    exceptions = sum(row[1] == "-" for row in rows)
    print("\n".join(errors) or f"{len(found)} commands; the tours run {len(toured)}; {exceptions} rows are exceptions")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
