"""The page's five steps, for each old mechanism. A block of the page is named by a pattern that only it matches."""

import re
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from compat.harness.processes import run, until

from .harness import servers, shop, site
from .harness.guide import BLOCKS, block
from .harness.site import Charge

DAY_S = 86_400
#: Texts that CSV, JSON, SQL, Lua or a shell could change.
HISTORY = [
    Charge("m-1", "order-1"),
    Charge("m-2", "order-1", 13),
    Charge("m-1", "order-2", 5000),
    Charge("m-1", "007", note='a "quoted",\nline; \\N \\. \t ü € 🧾'),
    Charge("m-1", "it's a:key; $(x) \\ * /", note="=1+1"),
    Charge("m-1", "9007199254740993", note="x" * 20_000),
]


def count(metrics, *labels):
    lines = [line for line in metrics.splitlines() if all(label in line for label in labels)]
    return sum(float(line.split()[-1]) for line in lines)


class Steps:
    """The tests. A subclass names the blocks that dump and load its store."""

    def setUp(self):
        self.site = self.enterContext(site.running(self.empty_store(), self.env))
        self.shop = self.site.shop

    def observe(self):
        self.site.save('mode = "observe"', "policies.toml")
        self.site.run("^hapax policy set")
        self.site.save("until step 4", "gateway.toml")
        self.site.start_gateway()

    def import_history(self, status=0):
        return self.site.run(self.DUMP, status)

    def enforce(self):
        self.site.run('mode = "enforce"')
        config = self.site.directory / "gateway.toml"
        text, removed = re.subn(r".*# until step 4.*\n", "", config.read_text())
        self.assertEqual(removed, 3)
        config.write_text(text)
        self.site.start_gateway()

    def migrate(self):
        self.observe()
        self.import_history()
        self.enforce()
        self.import_history()
        self.shop.checks_keys = False

    def export_back(self):
        self.site.run("hapax export")
        self.site.run(self.LOAD)

    def assert_replayed_by_hapax(self, responses):
        requests = self.shop.requests
        for charge, first in responses.items():
            again = self.site.through_gateway(charge)
            self.assertEqual((again, again.is_replay), (first, True), charge)
        self.assertEqual(self.shop.requests, requests)

    def assert_each_ran_once(self):
        self.assertEqual(set(self.shop.runs.values()), {1}, self.shop.runs)

    def test_every_old_request_is_replayed_through_the_gateway_and_none_runs(self):
        responses = {}
        for age_days, charge in zip((29, 20, 10, 2, 1, 0), HISTORY, strict=True):
            self.shop.age_s = age_days * DAY_S
            responses[charge] = self.site.directly(charge)
        responses |= {charge: self.site.directly(charge) for charge in (Charge(f"m-{n % 5}", f"k{n}", 40 * n) for n in range(40))}
        responses[Charge("Big Shop", "order-1")] = self.site.directly(Charge("Big Shop", "order-1"))
        self.assertEqual({it.status for it in responses.values()}, {201, 402})
        self.assertIsNone(self.shop.keys.begin("m-1", "crashed", site.body_of(Charge("m-1", "crashed"))))
        self.migrate()

        self.assert_replayed_by_hapax(responses)
        self.assertEqual(self.site.through_gateway(Charge("m-1", "crashed")).status, 409)
        self.assertEqual(self.site.through_gateway(Charge("m-1", "order-1", 99)).status, 422)
        self.assertEqual(self.shop.runs.total(), len(responses))
        self.assertEqual(self.site.through_gateway(Charge("m-3", "order-1")).status, 201)
        self.assertEqual(self.shop.runs["m-3", "order-1"], 1)

    def test_observing_changes_no_answer_and_counts_what_enforce_would_refuse(self):
        old, new = Charge("m-1", "old"), Charge("m-1", "new")
        responses = {old: self.site.directly(old)}
        self.observe()
        responses[new] = self.site.through_gateway(new)
        for _ in range(3):
            again = self.site.through_gateway(new)
            self.assertEqual((again, again.is_replay), (responses[new], False))
        for key, status in [("new", 422), ("old", 422), (None, 201), (None, 201), ("a,b", 400)]:
            self.assertEqual(self.site.through_gateway(Charge("m-1", key, 99)).status, status, key)

        def figures():
            metrics = self.site.run("curl -s")
            keys = [count(metrics, 'operation="payments.charge"', f'key="{it}"') for it in ("present", "missing", "invalid")]
            return keys + [count(metrics, f'reply="{it}"') for it in ("replayed", "mismatch")]

        until("the figures", lambda: figures() == [6, 2, 1, 3, 1])
        # The old mechanism's 422 for the key that Hapax did not know yet must not have become its outcome.
        self.assertRegex(self.import_history(), "imported 1; already there 1")
        self.enforce()
        self.shop.checks_keys = False
        self.assert_replayed_by_hapax(responses)
        self.assertEqual(self.site.through_gateway(Charge("m-1", None)).status, 400)

    def test_the_last_import_closes_the_gap_of_the_switch(self):
        running, late, missed = (Charge("m-1", key) for key in ("running", "late", "missed"))
        self.observe()
        with ThreadPoolExecutor(1) as pool:
            self.shop.may_finish.clear()
            answer = pool.submit(self.site.directly, running)
            until("the charge", lambda: self.shop.runs.total() == 1)
            self.assertIn("imported 1 (1 in doubt)", self.import_history())
            self.shop.may_finish.set()
            responses = {running: answer.result(), late: self.site.directly(late)}
        self.enforce()
        self.assertEqual(self.site.through_gateway(running).status, 409)
        self.import_history()
        self.site.directly(missed)
        self.shop.checks_keys = False

        self.assert_replayed_by_hapax(responses)
        self.assert_each_ran_once()
        # As the page warns.
        self.site.through_gateway(missed)
        self.assertEqual(self.shop.runs["m-1", "missed"], 2)

    def test_on_the_way_back_the_old_mechanism_replays_what_ran_meanwhile(self):
        before, both, running = (Charge("m-1", key) for key in ("before", "both", "running"))
        responses = {before: self.site.directly(before)}
        self.migrate()
        responses |= {charge: self.site.through_gateway(charge) for charge in HISTORY}
        big = Charge("m-1", "big", note="x" * 300_000)
        self.assertEqual(self.site.through_gateway(big).status, 201)
        longer_than_an_argument = self.site.through_gateway(Charge("m-1", "long", note="x" * 140_000)).body.decode()
        with ThreadPoolExecutor(1) as pool:
            self.shop.may_finish.clear()
            answer = pool.submit(self.site.through_gateway, running)
            until("the charge", lambda: ("m-1", "running") in self.shop.runs)
            self.shop.checks_keys = True
            self.export_back()
            self.assertEqual(self.site.directly(running).status, 409)
            self.shop.may_finish.set()
            responses[running] = answer.result()
        responses[both] = self.site.through_gateway(both)
        self.export_back()
        self.site.run('mode = "off"')

        for charge, first in responses.items():
            again = self.site.through_gateway(charge)
            self.assertEqual((again, again.is_replay), (first, False), charge)
        self.assertTrue(self.shop.keys.begin("m-1", "long", "")["response"] == longer_than_an_argument)
        self.assertEqual(self.site.directly(Charge("m-1", "big")).status, 410)
        self.assertEqual(self.site.directly(Charge("m-1", "before", 99)).status, 422)
        self.assert_each_ran_once()

    def test_off_before_the_export_runs_a_retry_twice(self):
        charge = Charge("m-1", "meanwhile")
        self.site.directly(Charge("m-1", "before"))
        self.migrate()
        self.site.through_gateway(charge)
        self.shop.checks_keys = True
        self.site.run('mode = "off"')
        self.site.through_gateway(charge)
        self.assertEqual(self.shop.runs["m-1", "meanwhile"], 2)
        # The next import reports it.
        self.assertIn("1 row may have run twice", self.import_history(status=1))


class PostgreSQL(Steps, unittest.TestCase):
    DUMP, LOAD = "TO keys.dump", "INSERT INTO"

    @classmethod
    def setUpClass(cls):
        cls.env = cls.enterClassContext(servers.postgresql())

    def empty_store(self):
        table, schema = shop.Table(self.env), block("CREATE TABLE")
        table.sql(f"DROP TABLE IF EXISTS idempotency_keys;\n{schema.text}")
        site.USED.add(schema)
        return table


class Redis(Steps, unittest.TestCase):
    DUMP, LOAD = "--scan", "EXAT"

    @classmethod
    def setUpClass(cls):
        cls.env = cls.enterClassContext(servers.redis())

    def empty_store(self):
        run("redis-cli", "-e", "FLUSHALL", env=self.env)
        return shop.Cache(self.env)

    def test_a_request_and_a_response_that_are_objects_keep_their_values(self):
        charge, response = Charge("m-1", "objects"), '{"id":123456789012345,"items":[]}'
        request = site.body_of(charge)
        row = f'{{"request":{request},"state":"paid","status":201,"response":{response},"changed_at":{int(time.time())}}}'
        run("redis-cli", "SET", "idem:m-1:objects", row, env=self.env)
        self.migrate()
        self.assertEqual(self.site.through_gateway(charge).body.decode(), response)


class Whole(unittest.TestCase):
    """Its name sorts it after the others."""

    @unittest.skipIf(sys.argv[2:], "only some tests have run")
    def test_every_block_of_the_page_was_used(self):
        self.assertEqual([it for it in BLOCKS if it not in site.USED], [])
