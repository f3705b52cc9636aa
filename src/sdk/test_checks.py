"""The checks count honestly, and find the right program."""

import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import fixture
from harness.counts import counts


class Checks(unittest.TestCase):
    def test_a_skipped_test_has_not_passed(self) -> None:
        for output in (
            "3 passed; 1 failed; 2 skipped\n",
            "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0, Time elapsed\nTests run: 6, Failures: 0, Errors: 1, Skipped: 2\n",
            "Ran 6 tests in 1s\n\nFAILED (errors=1, skipped=2)\n",
            "# pass 3\n# fail 0\n# cancelled 1\n# skipped 2\n",
            "--- PASS: A\n" * 3 + "--- FAIL: B\n" + "    --- SKIP: B/c\n" * 2,
        ):
            self.assertEqual(counts(output), (3, 1, 2), output)
        self.assertEqual(counts("it does not compile"), (0, 1, 0))

    def test_the_variable_precedes_the_build_and_the_build_the_path(self) -> None:
        with (
            tempfile.TemporaryDirectory() as directory,
            mock.patch.object(fixture, "TARGET", Path(directory)),
            mock.patch.dict(os.environ, PATH=f"{directory}/bin", HAPAX_PROGRAM=""),
        ):
            self.assertRaisesRegex(SystemExit, "cargo build", fixture.find_program)
            for folder in ("bin", "release", "debug"):
                program = Path(directory, folder, "hapax")
                program.parent.mkdir()
                program.touch(0o700)
                self.assertEqual(fixture.find_program(), str(program))

            os.environ["HAPAX_PROGRAM"] = f"{directory}/bin/hapax"
            self.assertEqual(fixture.find_program(), f"{directory}/bin/hapax")
            os.environ["HAPAX_PROGRAM"] = f"{directory}/absent"
            self.assertRaisesRegex(SystemExit, "absent", fixture.find_program)
