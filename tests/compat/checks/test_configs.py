"""An unchanged file means what it meant to its release. `effective/` has what that release printed for it."""

import tomllib  # isort: skip
import unittest

from harness import COMPAT, RELEASES, configs
from harness.stored import differences

from . import TODAY

#: Since 946a75a a rule inherits from `policies.default`. Both meanings are released, so the later one stays. Nothing may be added.
INHERITED_SINCE_946A75A = {
    "88fed89/node-observe.toml": [
        "policies.rules[0].memory_ms: 604800000 became 31536000000",
        'policies.rules[0].mode: "enforce" became "observe"',
        "policies.rules[1].memory_ms: 604800000 became 31536000000",
    ],
    "88fed89/node-off.toml": [
        'policies.rules[0].mode: "enforce" became "off"',
        'policies.rules[0].on_lapse: "takeover_unless_marked" became "always_takeover"',
    ],
}
#: The upgrade page says to add this to a file of 88fed89 that listens beyond its machine.
REMEDIES = {"88fed89/node-deploy.toml": ("--set", "security.open=true")}


class Configs(unittest.TestCase):
    maxDiff = None

    def test_every_file_has_its_effective_configuration(self) -> None:
        for release in RELEASES:
            files = configs.files(COMPAT / release)
            self.assertGreater(len(files), 4)
            for file in files:
                with self.subTest(name := f"{release}/{file.name}"):
                    then = tomllib.loads((COMPAT / release / "effective" / file.name).read_text())
                    now = tomllib.loads(configs.output(TODAY.program, file, "--dump-config", *REMEDIES.get(name, ()))[0])
                    self.assertEqual(sorted(differences(then, now)), INHERITED_SINCE_946A75A.get(name, []))

    def test_every_file_passes_the_check(self) -> None:
        for release in RELEASES:
            # The deployed files name directories of another machine.
            for file in (it for it in configs.files(COMPAT / release) if not it.name.endswith("-deploy.toml")):
                with self.subTest(f"{release}/{file.name}"):
                    self.assertIn("valid", configs.output(TODAY.program, file, "--check-config")[0])

    def test_a_rule_that_no_longer_enforces_is_named(self) -> None:
        for name, rule in (("node-observe.toml", "payments.charge"), ("node-off.toml", "globex")):
            with self.subTest(name):
                printed = "".join(configs.output(TODAY.program, COMPAT / "88fed89/config" / name, "--check-config"))
                self.assertIn(rule, printed)
                self.assertNotIn("payments.refund", printed, "it sets its own mode")

    def test_a_file_of_policies_sets_the_same_policies(self) -> None:
        for release in RELEASES[1:]:
            with self.subTest(release):
                now = tomllib.loads(configs.policies(TODAY.program, COMPAT / release / "config/policies.toml"))
                then = tomllib.loads((COMPAT / release / "effective/policies.toml").read_text())
                self.assertEqual(list(differences(then, now)), [])
