#!/usr/bin/env python3
"""Runs clang-tidy on C sources and headers, except those that have passed with the same input before.

The input is the file, every file that it includes, its compile flags, the checks and clang-tidy itself. All clones
share the results, in $XDG_CACHE_HOME/stele/clang-tidy. Findings are not cached. Run it at the top of the clone.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# The static analyzer doubles the cost of a source file.
ANALYZED_ON_REQUEST = re.compile(r"^(cluster-tests|bench)/|/test/")
GCC_ONLY_OPTIONS = {"-fzero-init-padding-bits=all"}
COMPILER_OPTIONS = [
    "-fno-caret-diagnostics",
    "-Wno-error",  # as with the analyzer; .clang-tidy makes every warning an error
    "-D__clang_analyzer__",  # clang-tidy defines it, so the search for includes must too
    "-D__builtin_c23_va_start=__builtin_va_start",  # the analyzer does not know that the first starts a va_list
    # With its default budget of 225,000 nodes for each function, the analyzer spends minutes in uthash's macros.
    *("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000"),
]


class CompileFlags:
    def __init__(self, database: Path) -> None:
        # Of several commands for one file, the one with the most macros stays.
        entries = sorted(json.loads(database.read_text()), key=lambda entry: entry["command"].count(" -D"))
        self._commands = {os.path.relpath(os.path.realpath(entry["file"])): entry["command"] for entry in entries}
        include = re.compile(r' (?:-I|-isystem )(?:"[^"]+"|\S+)')
        options = {option for entry in entries for option in include.findall(entry["command"])}
        self._all_includes = shlex.split("".join(sorted(options)))

    def of(self, file: str) -> list[str]:
        """A file that the build does not compile gets the flags of the nearest one, and every include directory."""
        if file in self._commands:
            words = shlex.split(self._commands[file])
            return [word for word in words[1 : words.index("-o")] if word not in GCC_ONLY_OPTIONS]
        nearest = max(self._commands, key=lambda other: (len(os.path.commonprefix([file, other])), other))
        return self.of(nearest) + self._all_includes


class Tidy:
    def __init__(self, program: Path, flags: CompileFlags, analyzes_all: bool) -> None:
        self._program, self._flags, self._analyzes_all = program, flags, analyzes_all
        self._digests: dict[tuple[str, int], str] = {}
        self._cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "stele/clang-tidy")
        self._cache.mkdir(parents=True, exist_ok=True)

    def _digest(self, file: str) -> str:
        version = file, os.stat(file).st_ctime_ns
        if version not in self._digests:
            self._digests[version] = hashlib.sha256(Path(file).read_bytes()).hexdigest()
        return self._digests[version]

    def _entry(self, command: list[str], inputs: list[str]) -> Path:
        """Hashes whole files, because preprocessed text lacks the NOLINT comments and the macros that checks read."""
        text = "\0".join([*command, *inputs, *map(self._digest, inputs)]).replace(os.getcwd(), ".")
        return self._cache / hashlib.sha256(text.encode()).hexdigest()

    def check(self, file: str) -> tuple[str, str]:
        """Returns "cached", "passed" or "failed", and the output."""
        flags, checks = self._flags.of(file) + COMPILER_OPTIONS, []
        if file.endswith(".h"):  # It does not call its own inline functions, and groups a struct's fields by purpose.
            flags.append("-Wno-unused-function")
            checks.append("-clang-analyzer-optin.performance.Padding")
        if ANALYZED_ON_REQUEST.search(file) and not self._analyzes_all:
            checks.append("-clang-analyzer-*")
        rule = run([str(self._program.with_name("clang")), *flags, "-w", "-M", file])
        if rule.returncode != 0:
            return "failed", rule.stdout
        includes = [word.replace("\\ ", " ") for word in re.findall(r"(?:\\ |[^\s\\])+", rule.stdout)[1:]]
        inputs = [str(self._program), ".clang-tidy", *includes]
        options = ["--quiet", "--config-file=.clang-tidy", f"--checks={','.join(checks)}"]
        command = [str(self._program), *options, file, "--", *flags]
        entry = self._entry(command, inputs)
        if entry.exists():
            return "cached", ""
        result = run(command)
        if result.returncode == 0 and entry == self._entry(command, inputs):  # A file may have been edited meanwhile.
            entry.touch()
        return "passed" if result.returncode == 0 else "failed", result.stdout


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--analyze-all", action="store_true", help="run the analyzer on tests and benchmarks too")
    parser.add_argument("build", type=Path, help="the build directory")
    parser.add_argument("files", nargs="+", type=os.path.relpath)
    options = parser.parse_args()
    database = options.build / "compile_commands.json"
    if not database.is_file():
        sys.exit(f"there is no {database}; run tools/test.sh dev-build")
    program = shutil.which("clang-tidy-22")
    if program is None:
        sys.exit("needs clang-tidy-22; run tools/deps.sh lint")

    tidy = Tidy(Path(program).resolve(), CompileFlags(database), options.analyze_all)
    counts: Counter[str] = Counter()
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for result, output in pool.map(tidy.check, options.files):
            print(output, end="", flush=True)
            counts[result] += 1
    print(f"clang-tidy: {counts['cached']} cached, {counts['passed']} passed, {counts['failed']} failed")
    return 1 if counts["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
