"""Tests tools/analyzed_files.py on small repositories."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOOL = Path(__file__).resolve().parents[1] / "analyzed_files.py"
FILES = {
    "a/low.h": "/* Low. */\nint low(void);\n",
    "a/high.h": '#include "a/low.h"\n',
    "a/beside.c": '#include "low.h"\n',
    "b/user.c": '#include "a/high.h"\n',
    "b/other.c": "int other;\n",
}
WITH_LOW = {"a/low.h", "a/high.h", "a/beside.c"}


class AnalyzedFiles(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.top = Path(directory.name)
        self.root = self.top / "clone"
        self.write(FILES)
        self.git("init")
        self.commit(0, {})
        self.commit(100, {"README": "text"})

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def git(self, *arguments: str, hour: int = 0) -> None:
        environment = {**os.environ, "GIT_COMMITTER_DATE": f"@{10**9 + hour * 3600} +0000"}
        options = ["-c", "user.name=test", "-c", "user.email=test@example.invalid", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *options, *arguments], cwd=self.root, env=environment, check=True, capture_output=True)

    def commit(self, hour: int, files: dict[str, str]) -> None:
        self.write(files)
        self.git("add", "--all")
        self.git("commit", "--message", "change", hour=hour)

    def run_tool(self, hours: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "STELE_ANALYZE_HOURS": hours, "GIT_CEILING_DIRECTORIES": str(self.top.parent)}
        command = [sys.executable, str(TOOL)]
        return subprocess.run(command, cwd=self.root, env=environment, capture_output=True, text=True, check=False)

    def selected(self, hours: str = "") -> set[str]:
        done = self.run_tool(hours)
        self.assertEqual(done.returncode, 0, done.stderr)
        return set(done.stdout.split())

    def test_window(self) -> None:
        self.assertEqual(self.selected(), set())
        self.commit(101, {"b/other.c": "int another;\n"})
        self.commit(107, {"README": "more"})
        self.assertEqual(self.selected(), {"b/other.c"})
        self.assertEqual(self.selected("5"), set())
        self.assertEqual(self.selected("all"), set(FILES))

    def test_uncommitted_files(self) -> None:
        self.write({"b/new.c": "int new;\n", "b/user.c": "int user;\n"})
        (self.root / "b/other.c").unlink()
        self.assertEqual(self.selected(), {"b/new.c", "b/user.c"})

    def test_includers(self) -> None:
        self.write({"a/low.h": "/* Low. */\nlong low(void);\n"})
        self.assertEqual(self.selected(), WITH_LOW)

    def test_comments(self) -> None:
        self.write({"a/low.h": "/* It's\n * lower. */\nint low(void); // too\n"})
        self.assertEqual(self.selected(), {"a/low.h"})
        self.write({"a/low.h": "/* NOLINTNEXTLINE */\nint low(void);\n"})
        self.assertEqual(self.selected(), WITH_LOW)

    def test_shallow_clone(self) -> None:
        self.git("clone", "--depth", "1", self.root.as_uri(), "../shallow")
        self.root = self.top / "shallow"
        self.assertEqual(self.selected(), set(FILES))

    def test_errors(self) -> None:
        done = self.run_tool("soon")
        self.assertEqual(done.returncode, 1)
        self.assertIn("whole number of hours", done.stderr)
        self.root = self.top
        done = self.run_tool("")
        self.assertEqual(done.returncode, 1)
        self.assertIn("in a git clone", done.stderr)


if __name__ == "__main__":
    unittest.main()
