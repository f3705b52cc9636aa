#!/usr/bin/env python3
"""Tests runner.sh and results.sh, with made-up phases in a repository of their own."""

import fcntl
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

RUN = """set -euo pipefail
plan=('change first second' 'night beside& last')
optional=(second)
source .ci/runner.sh
main "$@"
"""
#: Holds a lock for as long as it or its child lives.
HANGS = "flock target/lock sh -c 'echo hanging; sleep 600'"


class Runner(unittest.TestCase):
    def setUp(self):
        self.top = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.top)
        shutil.copytree(Path(__file__).resolve().parents[1], self.top / ".ci")
        (self.top / ".ci/run").write_text(RUN)
        (self.top / ".gitignore").write_text("/target\n")
        with (self.top / ".ci/phases.sh").open("a") as phases:
            for name in ("first", "second", "beside", "last"):
                phases.write(f'phase_{name}() {{ echo {name} >>target/ran; eval "${{{name}:-}}"; }}\n')
        for command in ("init -q", "add .", "-c user.name=test -c user.email=test@localhost commit -qm test"):
            subprocess.run(["git", *command.split()], cwd=self.top, env={"PATH": os.environ["PATH"]}, check=True)

    def start(self, *arguments, **env):
        """A variable with the name of a phase is its body."""
        (self.top / "target/ran").unlink(missing_ok=True)
        command = ["bash", ".ci/run", *arguments]
        env = {"PATH": os.environ["PATH"], **env}
        return subprocess.Popen(command, cwd=self.top, env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def ran(self, *arguments, status=0, **env):
        """The phases that a run starts."""
        run = self.start(*arguments, **env)
        self.output, _ = run.communicate()
        self.assertEqual(run.returncode, status, self.output)
        ran = self.top / "target/ran"
        return set(ran.read_text().split()) if ran.exists() else set()

    def assert_nothing_hangs(self):
        with (self.top / "target/lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def test_full_resumes_with_what_is_not_green(self):
        self.assertEqual(len(self.ran("full", first="false; true", beside="exit 3", status=1)), 4)
        self.assertEqual(self.ran("full"), {"first", "beside"})
        self.assertEqual(self.ran("full"), set())
        self.assertEqual(self.ran(), {"first", "second"})

    def test_green_holds_only_for_the_same_files_and_until_a_failure(self):
        self.ran("full", "last", SEED="1")
        (self.top / "new").touch()
        self.assertEqual(self.ran("table"), set())
        self.assertRegex(self.output, r"last +ok +\w+ +other +1 ")
        self.assertEqual(self.ran("full", "last"), {"last"})
        self.assertRegex(self.output, r"last +ok +\w+\+ +this")
        (self.top / "new").unlink()
        self.assertEqual(self.ran("full", "last", SEED="1"), set())
        self.ran("full", "last", SEED="2", last="false", status=1)
        self.assertEqual(self.ran("full", "last"), {"last"})
        self.assertEqual(self.ran("full", "last", AGAIN="1"), {"last"})

    def test_a_failed_phase_keeps_its_seed_and_its_log_until_it_passes(self):
        fails = 'echo "seed $SEED"; [ "$SEED" != 42 ]'
        self.ran("full", "night", SEED="42", beside=fails, last=fails, status=1)
        (self.top / "new").touch()
        self.ran("full", "night", beside=fails, last=fails, status=1)
        self.assertRegex(self.output, r"beside +FAILED .* 42 .*\n.*last +FAILED .* 42 ")

        self.ran("full", "last")
        self.assertRegex(self.output, r"last +ok .* 42 ")
        self.assertIn("seed 42\n", (self.top / "target/ci/logs/last.failed.log").read_text())
        self.ran("full", "last", last=fails, AGAIN="1")

    def test_no_skips_takes_nothing_but_ok(self):
        self.ran("full", "last", last="length SIM_SECONDS", SIM_SECONDS="100", NO_SKIPS="1", status=1)
        self.ran("full", "last", last="touch new", NO_SKIPS="1", status=1)
        self.ran("full", "last", NO_SKIPS="1")

    def test_a_missing_tool_is_named_and_never_green(self):
        missing = "from_conda() { false; }; need_from_conda no-such-tool it; false"
        self.ran(second=missing)
        self.assertRegex(self.output, r"second +skipped .* no-such-tool is missing")
        self.assertEqual(self.ran("full", "change", second=missing, NO_SKIPS="1", status=1), {"second"})
        self.ran(first=missing, status=1)

    def test_a_shortened_phase_is_not_green(self):
        self.ran("full", "last", last='[ "$(length SIM_SECONDS)" = 100 ]', SIM_SECONDS="100")
        self.assertRegex(self.output, r"last +shortened .* SIM_SECONDS=100, of 900")
        self.assertEqual(self.ran("full", "last"), {"last"})

    def test_a_phase_during_which_a_file_changes_is_not_green(self):
        self.ran("full", "last", last="touch new")
        (self.top / "new").unlink()
        self.assertEqual(self.ran("full", "last"), {"last"})

    def test_the_last_lines_name_the_failed_tests(self):
        failures = ["FAILED flask: a case: no replay", "test a::b ... FAILED", "    --- FAIL: TestC (0.01s)"]
        prints = "printf '%s\\n' " + " ".join(map(repr, failures))
        self.ran(first=f"{prints}; false", second="echo 'FAILED as it must'", status=1)
        self.assertEqual(self.output.splitlines()[-5:-1], ["the run FAILED", *failures])

    def test_the_last_lines_say_why_a_test_failed(self):
        log = ["test a ... FAILED", "---- a stdout ----", "the log of a node", "Error: 3 is not 4", "failures:"]
        self.ran(first="printf '%s\\n' " + " ".join(map(repr, log)) + "; false", status=1)
        self.assertEqual(self.output.splitlines()[-4:-1], ["the run FAILED", "test a ... FAILED", "Error: 3 is not 4"])

    def test_the_last_lines_say_why_a_test_of_node_or_python_failed(self):
        logs = {
            "3 is not 4": ["    not ok 41 - a case", "      ---", "      error: |-", "        3 is not 4", "      code: 7"],
            "5 is not 6": ["not ok 1 - a case", "  error: 5 is not 6"],
            "AssertionError: 7 != 8": ["OSError: expected", "FAIL: test_a", "Traceback", "AssertionError: 7 != 8"],
        }
        for reason, log in logs.items():
            self.ran(first="printf '%s\\n' " + " ".join(map(repr, log)) + "; false", status=1)
            self.assertEqual([it for it in self.output.splitlines()[-4:] if it.startswith("Error: ")], [f"Error: {reason}"])

    def test_a_hung_phase_ends_with_its_children(self):
        tests = "printf 'test %s has been running for over 60 seconds\\n' a::slow b::hung; echo 'test a::slow ... ok'"
        self.ran("full", "last", last=f"{tests}; {HANGS}", PHASE_TIMEOUT="2s", status=1)
        self.assertRegex(self.output, r"last +FAILED .* no end within 2s; b::hung\n")
        (self.top / "target/lock").touch()
        self.assert_nothing_hangs()

    def test_a_phase_beside_others_may_outlast_their_limit(self):
        outlasts = 'until grep -q ^last "$CI_WORK/results"; do sleep 0.1; done'
        self.ran("full", "night", beside=outlasts, last=HANGS, PHASE_TIMEOUT="2s", status=1)
        self.assertRegex(self.output, r"beside +ok ")

    def test_an_interrupted_run_ends_its_phase_and_keeps_earlier_results(self):
        run = self.start(second=HANGS)
        self.assertIn("hanging\n", run.stdout)
        run.terminate()
        run.communicate()
        self.assertEqual(run.returncode, 130)
        self.assert_nothing_hangs()
        self.assertEqual(self.ran("full", "change"), {"second"})

    def test_names_and_numbers_are_checked_first(self):
        for wrong in (["full", "first", "typo"], ["full", ""], ["full", "*"], ["night"], ["table", "night"]):
            self.assertEqual(self.ran(*wrong, status=2), set())
        self.ran("full", SEED="x", status=2)
        self.ran("full", FUZZ_SECONDS="0", status=2)

    def test_the_last_line_counts_each_test_once(self):
        self.ran(
            first="echo 'test a ... ignored'; echo 'test result: ok. 5 passed; 0 failed; 2 ignored;'",
            second="echo 'test a ... ok'; echo 'test result: ok. 1 passed; 0 failed; 0 ignored;'",
        )
        self.assertEqual(self.output.splitlines()[-1], "6 passed, 0 failed, 1 skipped")


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f"test result: {'FAILED' if failed else 'ok'}. {result.testsRun - failed} passed; {failed} failed; 0 ignored;")
    sys.exit(failed > 0)
