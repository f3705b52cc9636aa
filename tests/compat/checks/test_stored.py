"""What a release stored opens whole: data directories, backups, certificates and audit logs."""

import json
import ssl
import time
import unittest
import urllib.request
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from harness import COMPAT, Json, regions, shapes, stored
from harness.callers import send_awkward_requests
from harness.cluster import Cluster, serving, write_configs
from harness.processes import run
from harness.stored import FINGERPRINT, OPERATION, TENANT, fixed_date

from . import TODAY

#: The fixtures last ten years.
VALID_FROM = {
    "946a75a": datetime(2026, 12, 27, tzinfo=UTC),
    "7543b62c": datetime(2026, 12, 29, 23, tzinfo=UTC),
    "c6e97919": datetime(2027, 1, 5, 9, tzinfo=UTC),
}
VALID_UNTIL = datetime(2036, 12, 1, tzinfo=UTC)


class Stored(unittest.TestCase):
    maxDiff = None

    def assert_answers(self, cluster: Cluster, expected: Path, is_restored: bool = False) -> None:
        def dated(then: dict[str, Json]) -> dict[str, Json]:
            """A restore dates each doubt anew: a later attempt may have run until then."""
            if is_restored:
                restored_at = stored.doubts(now)[0]["since_ms"]
                self.assertTrue(0 <= restored_at - stored.NODES_CLOCK * 1000 < 600_000, restored_at)
                for doubt in stored.doubts(then):
                    doubt["since_ms"] = restored_at
            return then

        now = stored.observe(cluster)
        then = dated(json.loads(expected.read_text()))
        states = {steps["list"]["state"] for steps in then.values()}
        self.assertEqual(states, {"claimed", "open", "in_doubt", "completed", "spent"})
        if expected.parents[1].name == "88fed89":
            # It printed a JSON result as a string.
            for answer in (answer for key in ("stopped-json", "killed-json") for answer in then[key].values()):
                if "result" in answer:
                    answer.update(result=json.loads(answer["result"]), result_encoding="json")
        self.assertEqual(list(stored.differences(then, now)), [])
        self.assertEqual(now.keys(), then.keys())
        if expected.parents[1].name not in ("88fed89", "946a75a"):
            entities = dated(json.loads(expected.with_suffix(".revisions.json").read_text()))
            self.assertGreater(len(entities), 10)
            self.assertEqual(list(stored.differences(entities, stored.observe_revisions(cluster))), [])
        # A store that is refused and rebuilt from the log gives the same answers, but only while the log is whole.
        for i in range(len(cluster.nodes)):
            self.assertNotRegex(cluster.metrics(i), r'what="(records_damaged|quarantined|digest_differs)"\} [1-9]')

    def assert_replays_awkward_requests(self, cluster: Cluster, data: Path) -> None:
        then = json.loads((data / "awkward.json").read_text())
        now = send_awkward_requests(TODAY, cluster, ["stored"])["stored"]
        self.assertGreater(len(then), 60)
        self.assertEqual([(case, now[case]) for case in then if now[case] != {"reply": "replayed", "value": then[case]}], [])

    def assert_opens(self, release: str, engine: str) -> None:
        data = COMPAT / release / "data"
        with stored.unpacked(data / f"cluster-{engine}.tar.xz") as directory, fixed_date() as env:
            run(TODAY.program, "verify-data", directory / "node-1")
            with serving(TODAY.program, directory, env) as cluster:
                self.assert_answers(cluster, data / f"cluster-{engine}.json")
                if release != "88fed89" and engine == "fjall":
                    self.assert_replays_awkward_requests(cluster, data)
                    self.assert_has_its_settings(cluster)
                before = cluster.expect("page", "list", OPERATION, "--tenant", TENANT)["rows"]
            # What the first start made of the directory must open, too.
            with serving(TODAY.program, directory, env) as cluster:
                self.assertEqual(cluster.expect("page", "list", OPERATION, "--tenant", TENANT)["rows"], before)

    def assert_has_its_settings(self, cluster: Cluster) -> None:
        self.assertEqual(cluster.ask("cluster", "show")["moves"], 3)
        self.assertIn('tenant = "trial"', run(TODAY.program, "policy", "show", env=cluster.env).stdout)

    def assert_restores(self, release: str, engine: str) -> None:
        data = COMPAT / release / "data"
        with (
            fixed_date() as env,
            stored.restored(TODAY.program, data / f"backup-{engine}.tar.xz", engine, env) as directory,
            serving(TODAY.program, directory, env) as cluster,
        ):
            stored.close_gap(cluster)
            self.assert_answers(cluster, data / f"backup-{engine}.json", is_restored=True)
            if engine == "fjall":
                self.assert_replays_awkward_requests(cluster, data)
                self.assert_has_its_settings(cluster)

    def test_three_nodes_of_88fed89_with_fjall(self) -> None:
        self.assert_opens("88fed89", "fjall")

    def test_a_node_of_88fed89_with_sled(self) -> None:
        self.assert_opens("88fed89", "sled")

    def test_three_nodes_of_946a75a_with_fjall(self) -> None:
        self.assert_opens("946a75a", "fjall")

    def test_a_node_of_946a75a_with_sled(self) -> None:
        self.assert_opens("946a75a", "sled")

    def test_a_backup_of_946a75a_with_fjall(self) -> None:
        self.assert_restores("946a75a", "fjall")

    def test_a_backup_of_946a75a_with_sled(self) -> None:
        self.assert_restores("946a75a", "sled")

    def test_three_nodes_of_7543b62c_with_fjall(self) -> None:
        self.assert_opens("7543b62c", "fjall")

    def test_a_node_of_7543b62c_with_sled(self) -> None:
        self.assert_opens("7543b62c", "sled")

    def test_a_backup_of_7543b62c_with_fjall(self) -> None:
        self.assert_restores("7543b62c", "fjall")

    def test_a_backup_of_7543b62c_with_sled(self) -> None:
        self.assert_restores("7543b62c", "sled")

    def test_three_nodes_of_c6e97919_with_fjall(self) -> None:
        self.assert_opens("c6e97919", "fjall")

    def test_a_node_of_c6e97919_with_sled(self) -> None:
        self.assert_opens("c6e97919", "sled")

    def test_a_backup_of_c6e97919_with_fjall(self) -> None:
        self.assert_restores("c6e97919", "fjall")

    def test_a_backup_of_c6e97919_with_sled(self) -> None:
        self.assert_restores("c6e97919", "sled")

    def test_an_export_of_7543b62c(self) -> None:
        self.assert_imports("7543b62c")

    def test_an_export_of_c6e97919(self) -> None:
        self.assert_imports("c6e97919")

    def assert_imports(self, release: str) -> None:
        file = COMPAT / release / "data/export.jsonl"
        then = stored.exported(file.read_text())
        self.assertGreater(len(then), 20)
        with TemporaryDirectory() as directory, fixed_date() as env:
            write_configs(Path(directory), 1, stored.POLICIES)
            with serving(TODAY.program, Path(directory), env) as cluster:
                run(TODAY.program, "import", file, env=cluster.env)
                now = stored.exported(stored.export(cluster))

        # An import may remember a key for longer: the memory counts from then.
        for key, record in then.items():
            if record.get("forgotten_at_ms") and key in now:
                self.assertGreaterEqual(now[key]["forgotten_at_ms"], record.pop("forgotten_at_ms"), key)
        self.assertEqual(list(stored.differences(then, now)), [])

    def test_a_region_route_of_7543b62c_with_a_gap_and_a_conflict(self) -> None:
        self.assert_fails_over(COMPAT / "7543b62c")

    def test_a_region_route_of_c6e97919_with_a_gap_and_a_conflict(self) -> None:
        lines = self.assert_fails_over(COMPAT / "c6e97919")
        self.assertEqual(sorted(shapes.promised("regions") - lines), [])

    def assert_fails_over(self, release: Path) -> set[str]:
        """Returns the members of the answers."""
        answers, lines = regions.observe(TODAY.program, release / "data/regions.tar.xz")
        expected = json.loads((release / "data/regions.json").read_text())
        stored_end_ms = expected.get("alone: end of the gap", expected["open: route"]["gap_end_ms"])
        self.assertEqual(answers["alone: end of the gap"], stored_end_ms)

        # The home then serves beside a silent standby, so the gap and its doubt reach to its start, a minute later.
        end_ms = answers["open: route"]["gap_end_ms"]
        self.assertGreater(end_ms, stored_end_ms + 60_000)
        expected["open: route"]["gap_end_ms"] = expected["open: claim doubted"]["since_ms"] = end_ms

        # A restore opens a gap, so a request from before it that has no record is in doubt.
        expected |= {name: "in_doubt" for name, it in expected.items() if name.startswith("restored") and it == "too_old"}
        self.assertEqual(list(stored.differences(expected, answers)), [])
        return lines

    def test_certificates_grants_and_audit_log_of_946a75a(self) -> None:
        self.assert_is_secure("946a75a")

    def test_certificates_grants_and_audit_log_of_7543b62c(self) -> None:
        self.assert_is_secure("7543b62c")

    def test_certificates_grants_and_audit_log_of_c6e97919(self) -> None:
        self.assert_is_secure("c6e97919")

    def assert_is_secure(self, release: str) -> None:
        if not VALID_FROM[release].timestamp() < time.time() < VALID_UNTIL.timestamp():
            self.skipTest("the certificates are not valid at this date")
        with stored.unpacked(COMPAT / release / "data/secure.tar.xz") as directory:
            with serving(TODAY.program, directory) as cluster:

                def reply(client: str, tenant: str, *command: str) -> object:
                    answer = cluster.ask(*command, "--tenant", tenant, "--security-dir", f"pki/{client}")
                    return answer["error"]["code"] if answer["reply"] == "error" else answer["reply"]

                claim, forget = ("erased", "--fingerprint", FINGERPRINT), ("forget", OPERATION, "erased", "--reason", "again")
                self.assertEqual(reply("payments", TENANT, "claim", OPERATION, *claim), "spent")
                self.assertEqual(reply("payments", "default", "claim", "jobs.nightly", *claim), "granted")
                self.assertEqual(reply("payments", TENANT, "claim", "mail.send", *claim), "forbidden")
                self.assertEqual(reply("payments", "globex", "claim", OPERATION, *claim), "forbidden")
                self.assertEqual(reply("payments", TENANT, *forget), "forbidden")
                doubts = cluster.ask("list", OPERATION, "--state=in_doubt", "--tenant", TENANT, "--security-dir=pki/payments")
                self.assertEqual(doubts.get("failed_shards") == [], release != "946a75a", f"only a resolver may list: {doubts}")
                self.assertEqual(reply("support", "acme/eu", "get", OPERATION, "erased"), "state")
                self.assertEqual(reply("support", TENANT, "get", OPERATION, "erased"), "forbidden")
                self.assertEqual(reply("admin", TENANT, "claim", OPERATION, *claim), "forbidden")
                self.assertEqual(reply("admin", TENANT, *forget), "forgotten")
                self.assertEqual(reply("stranger", TENANT, "get", OPERATION, "erased"), "unauthenticated")
                self.assertEqual(self.state_by_token(cluster), "spent")
                for name in ("audit_failed", "certificate_expires_seconds", "security_reload_failed"):
                    self.assertIn(f"# TYPE hapax_{name} gauge", cluster.metrics())
                cluster.stop()
            audit = directory / "node-1/audit"
            self.assertIn("intact", run(TODAY.program, "audit", "verify", audit).stdout)
            self.assertIn("erasure", run(TODAY.program, "audit", "show", audit, "--key", "erased").stdout)

    @staticmethod
    def state_by_token(cluster: Cluster) -> object:
        context = ssl.create_default_context(cafile=cluster.directory / "pki/admin/ca.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        body = json.dumps({"tenant": TENANT, "operation": OPERATION, "key": "erased"}).encode()
        headers = {"Content-Type": "application/json", "Authorization": "Bearer hapax_fixture"}
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        with opener.open(urllib.request.Request(cluster.env["HAPAX_NODES"] + "/v1/get", body, headers)) as answer:
            return json.load(answer)["state"]
