"""Programs that were written against a release still work."""

import json
import unittest

from harness import COMPAT, services, stored
from harness.cluster import serving

from . import TODAY


class Programs(unittest.TestCase):
    maxDiff = None

    def assert_runs_and_replays(self, language: str) -> None:
        data = COMPAT / "7543b62c/data"
        then = {case: it for case, it in json.loads((data / "services.json").read_text()).items() if case.startswith(language)}
        self.assertGreater(len(then), 10)
        services.built(TODAY, language)
        with (
            stored.unpacked(data / "services.tar.xz") as directory,
            stored.fixed_date() as env,
            serving(TODAY.program, directory, env) as cluster,
        ):
            now = services.send(TODAY, cluster, ["stored", "new"], [language])
        replays = {case: {"reply": "replayed", "value": value} for case, value in then.items()}
        self.assertEqual(list(stored.differences(replays, now["stored"])), [])

        # The cases about results store no random receipt, so a new key must give the same value.
        fresh = {case: {"reply": "fresh", "value": value if "-result-" in case else None} for case, value in then.items()}
        self.assertEqual(list(stored.differences(fresh, now["new"])), [])

    def test_a_service_of_7543b62c_in_python(self) -> None:
        self.assert_runs_and_replays("python")

    def test_a_service_of_7543b62c_in_typescript(self) -> None:
        self.assert_runs_and_replays("typescript")

    def test_a_service_of_7543b62c_in_go(self) -> None:
        self.assert_runs_and_replays("go")

    def test_a_service_of_7543b62c_in_java(self) -> None:
        self.assert_runs_and_replays("java")
