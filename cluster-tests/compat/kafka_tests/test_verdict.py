#!/usr/bin/env python3
"""verdict.py accepts the listed outcomes, and nothing else."""

import subprocess
import tempfile
import unittest
from pathlib import Path

EXPECTED = "difference: a reason\n  dedicated A.known[1]\nrace: a reason\n  dedicated A.racy\n"
USUAL = {
    "dedicated A.good": "pass",
    "dedicated A.known[1]": "fail",
    "dedicated A.racy": "pass",
    "combined A.known[1]": "pass",
}


class VerdictTest(unittest.TestCase):
    def check(self, changes, status, text, *options, expected=EXPECTED):
        rows = [[*test.split(), outcome, "1", "\n"] for test, outcome in (USUAL | changes).items() if outcome]
        with tempfile.TemporaryDirectory() as lists:
            Path(lists, "expected.txt").write_text(expected)
            Path(lists, "classes.txt").write_text("kafka.Outer$A 3 1 lane\n")
            Path(lists, "results").write_text("".join("\t".join(row) for row in rows))
            command = [Path(__file__).with_name("verdict.py"), "--lists", lists, *options, Path(lists, "results")]
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(status, done.returncode)

    def test_a_race_changes_no_figure(self):
        for outcome in ("pass", "fail"):
            self.check({"dedicated A.racy": outcome}, 0, "dedicated: 1 of 3 pass, 1 difference, 1 race")

    def test_a_failure_is_listed_for_one_layout(self):
        self.check({"combined A.known[1]": "fail"}, 1, "combined A.known[1] failed")

    def test_a_listed_test_must_fail(self):
        self.check({"dedicated A.known[1]": "pass"}, 1, "A.known[1] passed")

    def test_no_entry_excuses_a_crash(self):
        self.check({"dedicated A.racy": "crash"}, 1, "crashed a node")

    def test_missing_tests(self):
        self.check({"dedicated A.good": None}, 1, "ran 2 tests")
        self.check({"dedicated A.known[1]": None}, 1, "did not run", "--selection=known$")
        self.check({"dedicated A.known[1]": None}, 0, "1 of 2 pass", "--selection=good|racy")
        self.check(dict.fromkeys(USUAL), 1, "no test ran", "--selection=typo")

    def test_a_control_run_expects_no_failure(self):
        self.check({}, 1, "A.known[1] failed", "--control")

    def test_invalid_lists(self):
        self.check({}, 1, "listed twice", expected=EXPECTED + "  both A.racy\n")
        self.check({}, 1, "KIND: REASON", expected=EXPECTED + "difference:\n")


if __name__ == "__main__":
    unittest.main()
