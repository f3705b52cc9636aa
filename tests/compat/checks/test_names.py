"""Each documented name of the last release is still there and means the same, except those in `harness/breaks.py`."""

import tomllib  # isort: skip
import unittest
from collections.abc import Iterable

from harness import LAST, REPOSITORY, breaks, configs, shapes
from harness.stored import differences

from . import TODAY


class Names(unittest.TestCase):
    maxDiff = None

    def assert_kept(self, kind: str, found: Iterable[str], broken: set[str]) -> None:
        promised = shapes.promised(kind)
        self.assertGreater(len(promised), 100)
        gone = {line.replace("\t", " ") for line in promised.difference(found)}
        self.assertEqual(sorted(line for line in gone if not line.startswith(tuple(broken))), [])

    def test_commands_flags_and_variables(self) -> None:
        self.assert_kept("flags", shapes.flags(TODAY.program), breaks.FLAGS)

    def test_metrics_and_their_labels(self) -> None:
        self.assert_kept("metrics", shapes.metrics(REPOSITORY / "docs/reference/metrics.md"), breaks.METRICS)

    def test_exit_statuses_and_members_of_answers(self) -> None:
        self.assert_kept("members", shapes.members(TODAY.program, breaks.WEAKER), breaks.MEMBERS)

    def test_each_configuration_key_keeps_its_value(self) -> None:
        self.assertEqual(len(configs.FILES), 4)
        for file in configs.FILES:
            with self.subTest(file.name):
                text = breaks.upgraded(file.read_text())
                self.assertIn("valid", configs.output(TODAY.program, file.name, text, "--check-config"))
                then = tomllib.loads((LAST / "effective" / file.name).read_text())
                now = tomllib.loads(configs.output(TODAY.program, file.name, text, "--dump-config"))
                self.assertEqual([line for line in differences(then, now) if not line.startswith(tuple(breaks.VALUES))], [])

    def test_a_file_without_a_step_of_the_upgrade_is_refused_with_that_step(self) -> None:
        for name, remedy in breaks.REFUSED_FILES.items():
            with self.subTest(name), self.assertRaisesRegex(AssertionError, remedy):
                configs.output(TODAY.program, name, (LAST / "config" / name).read_text(), "--check-config")

    def test_a_file_of_policies_sets_the_same_policies(self) -> None:
        now = tomllib.loads(configs.policies(TODAY.program, LAST / "config/policies.toml", *breaks.WEAKER))
        then = tomllib.loads((LAST / "effective/policies.toml").read_text())
        self.assertEqual(list(differences(then, now)), [])
