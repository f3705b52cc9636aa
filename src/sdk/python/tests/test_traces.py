"""The `traceparent` header: where it comes from, and which calls have it."""

import asyncio
import sys
import threading
import types
from unittest import mock

import hapax
from hapax._messages import Connection

from .support import OPERATION, KeyedTest

FIRST, SECOND = (f"00-{digit * 32}-{digit * 16}-01" for digit in "12")


class TraceTest(KeyedTest):
    def setUp(self):
        super().setUp()
        #: The verb and the header of each request for this test's key, and of listings.
        self.sent, self.has_beaten = [], threading.Event()
        ask = Connection.ask

        def watched(connection, path, headers, body, within):
            if not body or self.key.encode() in body:
                self.sent.append((path.split("?")[0].rsplit("/")[-1], headers.get("traceparent")))
                if b'"seq":0' in body:
                    self.has_beaten.set()
            return ask(connection, path, headers, body, within)

        self.patch(mock.patch.object(Connection, "ask", watched))

    def patch(self, patcher):
        patcher.start()
        self.addCleanup(patcher.stop)

    def parents(self):
        parents = {parent for _, parent in self.sent}
        self.sent.clear()
        return parents

    def test_every_call_of_an_execute_has_the_trace_of_the_calling_thread(self):
        current = threading.local()
        current.parent = FIRST

        def work(run):
            self.assertTrue(self.has_beaten.wait(60), "the lease is renewed")

        for _ in self.each_client():
            self.has_beaten.clear()
            client = (hapax.AsyncClient if self.is_async else hapax.Client)(traceparent=lambda: current.parent)
            done = client.execute(OPERATION, self.key, 1, work, lease_ms=3000)
            if self.is_async:
                asyncio.run(done)
                asyncio.run(client.call("get", OPERATION, self.key))
            self.assertLessEqual({"claim", "renew", "complete"}, {verb for verb, _ in self.sent})
            self.assertEqual(self.parents(), {FIRST})
            replay = self.execute(1, work)
            self.assertEqual((replay.answer["first_trace"], self.parents()), (FIRST, {None}))

    def test_a_listing_has_the_trace(self):
        list(hapax.Client(traceparent=lambda: FIRST).records(operation="sdk.python.none"))
        self.assertEqual(self.sent, [("records", FIRST)])

    def test_the_options_of_a_call_come_before_the_function(self):
        self.client = hapax.Client(traceparent=lambda: FIRST)
        for options, sent, kept in [
            ({"trace": SECOND}, SECOND, SECOND),
            ({"trace": "request 17"}, FIRST, "request 17"),
            ({"traceparent": SECOND}, SECOND, SECOND),
            ({"traceparent": None}, None, None),
        ]:
            self.new_key()
            self.execute(1, lambda run: 1, **options)
            self.assertEqual(self.parents(), {sent})
            self.assertEqual(self.execute(1, lambda run: 1).answer.get("first_trace"), kept)
            self.sent.clear()

    def test_a_bad_function_fails_no_call(self):
        for given in (None, 7, "00-short", FIRST + "\r\nx: y", FIRST.replace("1" * 32, "0" * 32)):
            self.client = hapax.Client(traceparent=lambda given=given: given)
            self.assertEqual((self.state(), self.parents()), ("absent", {None}))
        self.client = hapax.Client(traceparent=lambda: 1 / 0)
        with self.assertLogs("hapax"):
            self.assertEqual((self.state(), self.parents()), ("absent", {None}))
        with self.assertRaisesRegex(TypeError, "traceparent must be a function"):
            hapax.Client(traceparent=FIRST)

    def test_opentelemetry_is_used_once_it_is_imported(self):
        ids = types.SimpleNamespace(trace_id=0xFF, span_id=0xA1, trace_flags=1)
        span = types.SimpleNamespace(get_span_context=lambda: ids)
        self.patch(mock.patch.dict(sys.modules, {"opentelemetry.trace": types.SimpleNamespace(get_current_span=lambda: span)}))
        self.state()
        self.assertEqual(self.parents(), {"00-000000000000000000000000000000ff-00000000000000a1-01"})
        ids.trace_id = ids.span_id = 0  # Outside every span.
        self.state()
        self.assertEqual(self.parents(), {None})
