"""The cache of tools/tidy.py serves a second clone, and hides no finding."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOOL = Path(__file__).resolve().parents[1] / "tidy.py"
CHECKS = "WarningsAsErrors: '*'\nChecks: -*,clang-analyzer-core.*,bugprone-macro-parentheses"
SOURCE = '#include "a/high.h"\n#define TWICE(x) x * 2 // NOLINT\nint f(int n) { int d = LOW - FLAG; return n / d; }\n'
FILES = {
    ".clang-tidy": CHECKS,
    "a/low.h": "#define LOW 1\n",
    "a/high.h": '#include "a/low.h"\n',
    "a/f.c": SOURCE,
    "a/test/t.c": SOURCE,
}


class Tidy(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.top = Path(directory.name).resolve()

    def expect(self, result, changes=None, flag=0, arguments=("a/f.c",), cache="cache"):
        """Runs the tool in a new clone."""
        clone = Path(tempfile.mkdtemp(prefix="a clone", dir=self.top))
        entry = {"file": f"{clone}/a/f.c", "command": f'cc -DFLAG={flag} -I"{clone}" -o f.o -c a/f.c'}
        for name, text in (FILES | (changes or {}) | {"compile_commands.json": json.dumps([entry])}).items():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            (clone / name).write_text(text)
        environment = os.environ | {"XDG_CACHE_HOME": str(self.top / cache)}
        command = [sys.executable, TOOL, ".", *arguments]
        done = subprocess.run(command, cwd=clone, env=environment, capture_output=True, text=True, check=False)
        self.assertIn(f" 1 {result}", done.stdout, done.stderr)
        self.assertEqual(done.returncode, int(result == "failed"))

    def test_second_clone(self):
        self.expect("passed")
        self.expect("cached")
        self.expect("passed", cache="empty")

    def test_every_input_counts(self):
        self.expect("passed")
        self.expect("failed", {"a/low.h": "#define LOW 0\n"})
        self.expect("failed", {"a/low.h": '#include "missing.h"\n'})
        self.expect("failed", {"a/f.c": SOURCE.replace("NOLINT", "")})
        self.expect("failed", {".clang-tidy": CHECKS + ",readability-identifier-length"})
        for _ in range(2):
            self.expect("failed", flag=1)

    def test_pass_without_analyzer_does_not_count_for_it(self):
        self.expect("passed", flag=1, arguments=["a/test/t.c"])
        self.expect("failed", flag=1, arguments=["a/test/t.c", "--analyze-all"])


if __name__ == "__main__":
    unittest.main()
