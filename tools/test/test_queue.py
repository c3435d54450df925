"""Runs tools/queue.sh on short checks in a small repository."""

import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[1]
# The check b-1 runs the command in $B.
SCRIPT = """. tools/queue.sh
note() { echo "$1" >>build/ran && bash -c "$2"; }
add a note a true
add b-1 note b-1 "$B"
add b-10 note b-10 true
run_queue "$@"
"""


class Queue(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        self.environment = {"PATH": os.environ["PATH"], "HOME": directory.name}
        for name in "tools", "build":
            (self.root / name).mkdir()
        for name in "checks.sh", "queue.sh":
            shutil.copy(TOOLS / name, self.root / "tools")
        (self.root / ".gitignore").write_text("build\n")
        self.git("init", "--quiet", "--initial-branch=main")
        self.git("add", ".")
        self.first = self.commit()

    def git(self, *arguments):
        return subprocess.check_output(["git", *arguments], cwd=self.root, env=self.environment, text=True).strip()

    def commit(self):
        self.git("-c", "user.name=test", "-c", "user.email=test@example.invalid", "commit", "--allow-empty", "-m.")
        return self.git("rev-parse", "--short=12", "HEAD")

    def start(self, *arguments, **variables):
        (self.root / "build/ran").write_text("")
        return subprocess.Popen(
            ["bash", "-c", SCRIPT, "queue", *arguments], cwd=self.root, env=self.environment | {"B": "true"} | variables,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip

    def expect(self, ran, status, *arguments, **variables):
        process = self.start(*arguments, **variables)
        output = process.communicate()[0]
        self.assertEqual(((self.root / "build/ran").read_text().split(), process.returncode), (ran.split(), status), output)
        return output

    def stop_during_b(self):
        os.mkfifo(self.root / "build/pipe")
        process = self.start(B="exec >build/pipe; sleep 120; echo outlived the queue")
        with open(self.root / "build/pipe") as pipe:
            process.send_signal(signal.SIGTERM)
            self.assertEqual(pipe.read(), "")
        process.communicate()
        self.assertNotEqual(process.returncode, 0)

    def test_prints_a_failure_after_the_times(self):
        output = self.expect("a b-1 b-10", 1, B="echo the cause; false")
        self.assertIn("the cause", output.rpartition("s CPU")[2])

    def test_continues_after_a_stop(self):
        self.stop_during_b()
        self.assertRegex(self.expect("", 0, "--list"), rf"^b-1 +never passed\n.*\na +passed at {self.first} ")
        self.expect("b-1 b-10", 0)
        self.expect("", 0)

    def test_continues_at_a_later_commit(self):
        self.stop_during_b()
        self.commit()
        self.expect("b-1 b-10 a", 0)

    def test_failure_and_skip_are_no_pass(self):
        self.expect("b-1", 0, "b-1")
        second = self.commit()
        output = self.expect("a b-10 b-1", 1, B="false")
        self.assertRegex(output, rf"b-1 +passed at {self.first} .* FAIL at {second}")
        self.expect("b-1", 1, B="exit 77")
        self.expect("b-1", 0)
        self.expect("b-1", 1, "--again", "b-1", B="false")
        self.expect("b-1", 0)

    def test_short_run_and_changed_tree_do_not_count_for_the_commit(self):
        self.expect("a", 0, "a", STELE_LONG_PERCENT="1")
        self.expect("b-1 b-10", 0, "b", B="touch new")
        self.expect("b-1 b-10", 0, "b")
        (self.root / "new").unlink()
        self.expect("a b-1 b-10", 0)

    def test_repeats_a_command_until_it_has_used_its_cpu_time(self):
        def run(command):
            script = f'. tools/queue.sh; round() {{ echo "round $1"; {command}; }}; for_cpu_seconds 2 round'
            done = subprocess.run(
                ["bash", "-c", script], cwd=self.root, env=self.environment, capture_output=True, text=True, check=False
            )
            return done.returncode, done.stdout

        spin = "python3 -c 'import time\nwhile time.process_time() < 1.1: pass'"
        self.assertEqual(run(spin), (0, "round 2\nround 1\n"))
        self.assertEqual(run("return 3"), (3, "round 2\n"))
        status, output = run("true")
        self.assertEqual(status, 1)
        self.assertIn("less busy machine", output)

    def test_invalid_arguments(self):
        self.assertIn("no check 'c'", self.expect("", 2, "a", "c"))
        self.assertIn("1 to 100", self.expect("", 2, STELE_LONG_PERCENT="0"))


if __name__ == "__main__":
    unittest.main()
