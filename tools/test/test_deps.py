"""Runs tools/deps.sh on a machine that has the libraries, but neither apt nor dpkg."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOL = Path(__file__).resolve().parents[1] / "deps.sh"


def run_without(*hidden, **variables):
    with tempfile.TemporaryDirectory() as directory:
        programs = {file.name: file for folder in os.get_exec_path()[::-1] for file in Path(folder).glob("*")}
        for name, file in programs.items():
            if not name.startswith(("apt", "dpkg", "sudo", *hidden)):
                Path(directory, name).symlink_to(file)
        environment = os.environ | {"PATH": directory} | variables
        return subprocess.run([TOOL], env=environment, capture_output=True, text=True, check=False)


class WithoutApt(unittest.TestCase):
    def test_all_present(self):
        done = run_without()
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_names_all_that_is_missing(self):
        done = run_without("ninja", PKG_CONFIG_LIBDIR="/dev/null", PKG_CONFIG_PATH="")
        self.assertEqual(done.returncode, 1)
        for package in "ninja-build", "libisal-dev", "libexpat1-dev":
            self.assertIn(package, done.stderr)
        self.assertNotIn("uthash", done.stderr)


if __name__ == "__main__":
    unittest.main()
