"""The last release's services still work, and replay what they stored with the SDKs of any release."""

import json
import unittest
from collections.abc import Iterator
from contextlib import contextmanager

from harness import COMPAT, LAST_RELEASE, Json, breaks, own, services, stored
from harness.cluster import Cluster, serving

from . import TODAY


def results(release: str, *kinds: str) -> dict[str, Json]:
    """What a release's callers of these kinds stored, by case."""
    found = json.loads((COMPAT / release / "data/services.json").read_text())
    return {case: value for case, value in found.items() if case.partition("-")[0] in kinds}


@contextmanager
def node_of(release: str) -> Iterator[Cluster]:
    with (
        stored.unpacked(COMPAT / release / "data/services.tar.xz") as directory,
        stored.fixed_date() as env,
        serving(TODAY.program, directory, env) as cluster,
    ):
        yield cluster


class Programs(unittest.TestCase):
    maxDiff = None

    def assert_replayed(self, then: dict[str, Json], now: dict[str, Json]) -> None:
        self.assertGreater(len(then), 2)
        replays = {case: {"reply": "replayed", "value": value} for case, value in then.items()}
        self.assertEqual(list(stored.differences(replays, now)), [])

    def assert_runs_and_replays(self, language: str, *older_releases: str) -> None:
        if language in services.SOURCES:
            services.built(TODAY, language)
        for release in older_releases:
            with self.subTest(release), node_of(release) as cluster:
                self.assert_replayed(results(release, language), services.send(TODAY, cluster, ["stored"], [language])["stored"])

        then = results(LAST_RELEASE, language)
        with node_of(LAST_RELEASE) as cluster:
            now = services.send(TODAY, cluster, ["stored", "new"], [language])
        self.assert_replayed(then, now["stored"])

        # The cases about results store no random receipt, so a new key must give the same value.
        same = {case: value for case, value in then.items() if "-result-" in case and case not in breaks.RESULTS}
        fresh = {case: {"reply": "fresh", "value": same.get(case)} for case in then}
        self.assertEqual(list(stored.differences(fresh, now["new"])), [])

    def test_a_service_in_python(self) -> None:
        self.assert_runs_and_replays("python", "7543b62c")

    def test_a_service_in_typescript(self) -> None:
        self.assert_runs_and_replays("typescript", "7543b62c")

    def test_a_service_in_go(self) -> None:
        self.assert_runs_and_replays("go", "7543b62c")

    def test_a_service_in_java(self) -> None:
        self.assert_runs_and_replays("java", "7543b62c")

    def test_a_service_with_the_spring_starter(self) -> None:
        self.assert_runs_and_replays("spring")

    def test_a_service_behind_the_gateway(self) -> None:
        self.assert_runs_and_replays("gateway")

    def test_jobs_and_the_layer(self) -> None:
        with node_of(LAST_RELEASE) as cluster:
            self.assert_replayed(results(LAST_RELEASE, "run", "layer"), own.send(cluster))
