"""Runs a copy of tools/toolchain.sh on a PATH whose tools only print a version."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOL = Path(__file__).resolve().parents[1] / "toolchain.sh"
# The tool, its program, what it prints, a version that is too old, and two that suffice.
VERSIONS = [
    ("cmake", "cmake", "cmake version {}", "4.3.9", "4.4.0", "4.10.1"),
    ("python", "python3", "Python {}", "3.13.9", "3.14.0", "3.15.1"),
    ("java", "javac", "javac {}", "24.0.2", "25", "25.0.3"),
    ("maven", "mvn", "Apache Maven {} (0123)", "3.9.16", "3.10.0", "4.0.0"),
    ("node", "node", "v{}", "25.9.0", "26.0.0", "100.1.0"),
    ("go", "go", "go version go{} linux/amd64", "1.26.3", "1.27", "1.27.5"),
]


def run(*arguments, **scripts):
    with tempfile.TemporaryDirectory() as directory:
        programs = Path(directory, "tools")
        programs.mkdir()
        for name in "bash", "sh", "dirname", "sort", "sed", "mkdir", "ln":
            (programs / name).symlink_to(shutil.which(name))
        for name, script in scripts.items():
            (programs / name).write_text(f"#!/bin/sh\n{script}\n")
            (programs / name).chmod(0o755)
        command = [shutil.copy(TOOL, programs), *arguments]
        return subprocess.run(command, env={"PATH": programs}, capture_output=True, text=True, check=False)


class Toolchain(unittest.TestCase):
    def test_versions_are_compared_as_numbers(self):
        for tool, program, text, old, *sufficient in VERSIONS:
            with self.subTest(tool):
                self.assertEqual(run("--check", tool).returncode, 1)
                for version in old, *sufficient:
                    done = run("--check", tool, **{program: f"echo '{text.format(version)}'"})
                    self.assertEqual(done.returncode, int(version == old), version)

    def test_clang_replaces_an_old_compiler(self):
        self.assertEqual(run("cc", cc="exit 1", **{"clang-22": "exit 0"}).returncode, 0)

    def test_a_refusal_names_the_way_out(self):
        for tool, words in ("cc", "name it in CC"), ("python", "install micromamba"):
            done = run(tool, cc="exit 1", python3="echo Python 3.11.2")
            self.assertEqual(done.returncode, 1)
            self.assertIn(words, done.stderr)


if __name__ == "__main__":
    unittest.main()
