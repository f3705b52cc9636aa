"""A directory of c6e97919 opens whole in each state of `harness/states.py`, and what was under way ends."""

import json
import unittest
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from harness import COMPAT, states, stored
from harness.cluster import Cluster, serving
from harness.processes import run, until
from harness.stored import FINGERPRINT, fixed_date

from . import TODAY

DATA = COMPAT / "c6e97919/data"


@contextmanager
def opened(state: str) -> Iterator[Cluster]:
    with stored.unpacked(DATA / f"{state}.tar.xz") as directory, fixed_date() as env:
        run(TODAY.program, "verify-data", directory / "node-1")
        with serving(TODAY.program, directory, env) as cluster:
            yield cluster


@contextmanager
def after_the_lag() -> Iterator[tuple[Path, dict[str, str]]]:
    """Yields the directory `lagging`, and an environment whose clock is a minute past its kill."""
    with stored.unpacked(DATA / "lagging.tar.xz") as directory, fixed_date(int((directory / "killed-s").read_text()) + 60) as env:
        yield directory, env


class States(unittest.TestCase):
    maxDiff = None

    def assert_is_whole(self, cluster: Cluster, is_restored: bool = False) -> None:
        self.assertEqual(states.lost_filler(cluster), [])
        then = json.loads((DATA / "states.json").read_text())
        if is_restored:
            # A restore dates each doubt anew, and marks each running claim: it may have gone further since the backup.
            running = then["killed-running"]
            running["list"]["marked"] = running["get"]["marked"] = running["holder's claim"]["prior_mark"] = True
            for doubt in stored.doubts(then):
                del doubt["since_ms"]
        self.assertEqual(list(stored.differences(then, states.observe_anywhere(cluster))), [])
        self.assertNotRegex(cluster.metrics(), r'what="(records_damaged|quarantined|digest_differs)"\} [1-9]')

    def assert_converts(self, state: str) -> None:
        with opened(state) as cluster:
            self.assertEqual(states.lost_filler(cluster), [])
            until("the conversion", lambda: set(cluster.gauges("hapax_records_unconverted")) == {0})
            self.assert_is_whole(cluster)

    def test_a_node_that_was_held_at_4(self) -> None:
        self.assert_converts("held-at-4")

    def test_a_hold_at_4_is_refused_and_loses_nothing(self) -> None:
        with stored.unpacked(DATA / "held-at-4.tar.xz") as directory, fixed_date() as env:
            with (
                self.assertRaises(AssertionError),
                serving(TODAY.program, directory, env | {"HAPAX_CLUSTER_PROTOCOL_VERSION": "4"}),
            ):
                pass
            self.assertIn("protocol_version", (directory / "node-1.log").read_text())
            with serving(TODAY.program, directory, env) as cluster:
                self.assert_is_whole(cluster)

    def test_a_conversion_that_is_half_done(self) -> None:
        self.assert_converts("converting")

    def test_a_split_that_is_under_way(self) -> None:
        with opened("splitting") as cluster:
            self.assertEqual(states.lost_filler(cluster), [])
            until("the split", lambda: (shown := cluster.ask("cluster", "show"))["shards"] == 4 and not shown["splits"])
            self.assert_is_whole(cluster)

    def test_a_backup_after_a_split(self) -> None:
        with (
            fixed_date() as env,
            stored.restored(TODAY.program, DATA / "split.tar.xz", "fjall", env) as directory,
            serving(TODAY.program, directory, env) as cluster,
        ):
            self.assertEqual(cluster.ask("cluster", "show")["shards"], 4)
            stored.close_gap(cluster)
            self.assert_is_whole(cluster, is_restored=True)

    def test_a_lag_of_log_time_outlasts_a_reboot(self) -> None:
        with after_the_lag() as (directory, env):
            (directory / "node-1/clocks").unlink()
            with serving(TODAY.program, directory, env) as cluster:
                cluster.expect("replayed", "claim", *states.RECENT, "--fingerprint", FINGERPRINT)

    def test_a_lag_of_log_time_outlasts_a_restore(self) -> None:
        with (
            after_the_lag() as (directory, env),
            stored.restored_from(TODAY.program, directory / "backup", "fjall", env) as restored,
            serving(TODAY.program, restored, env) as cluster,
        ):
            cluster.expect("replayed", "claim", *states.RECENT, "--fingerprint", FINGERPRINT)
