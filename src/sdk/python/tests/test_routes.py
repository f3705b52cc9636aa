"""What all middleware shares, and needs neither a framework nor a node."""

import json
import unittest
import uuid
from pathlib import Path

import hapax
from hapax._clock import now
from hapax._http import refusals
from hapax._http.buffer import Buffer
from hapax._http.route import Route
from hapax._http.table import PathTable

SDK = Path(__file__).parents[1]
HOOK = {"webhook": "stripe", "on_failure": "retry", "operation": "hooks", "verified_by_proxy": True}


class Routes(unittest.TestCase):
    def test_refusals_equal_the_shared_ones(self):
        arguments = {"no_key": ["idempotency-key"], "forbidden": ["forbidden"]}
        for name, expected in json.loads((SDK.parent / "http-cases.json").read_text())["refusals"].items():
            made = getattr(refusals, name)(*arguments.get(name, []))
            self.assertEqual({"status": made.status, "headers": dict(made.headers), "body": json.loads(made.body)}, expected)

    def test_an_invalid_option_is_named(self):
        invalid = [
            ("caller", None), ("caller", "one"), ("tenant", "a/b/c/d"), ("tenant", ""), ("operation", "A"), ("methods", "POST"),
            ("methods", []), ("required", "no"), ("unavailable", "open"), ("key_from", "json:id"), ("key_from", "header:Cookie"),
            ("key_from", "path:id"), ("key_from", lambda request: 1), ("only", ["amount"]), ("keep_headers", ["Set-Cookie"]),
            ("fingerprint_headers", ["Authorization"]), ("drop_headers", ["content-type"]), ("outcomes", {404: "fine"}),
            ("outcomes", {100: "release"}), ("shed_within_ms", 0.5), ("recover", max), ("value", "1EUR"), ("requierd", False),
            ("webhook", "stripe"), ("client", "localhost"), ("first_sent", 1), ("first_sent_from", "now"),
            ("first_sent_from", "header:"), ("first_sent_from", "header:Cookie"), ("strict", "yes"), ("wait_ms", 60_001),
            ("request_bytes", 0), ("verify", True), ("refusal", lambda document: 1), ("any_path", True), ("keep_body", True),
            ("key_from", []), ("key_from", ["header:a", "path:id"]), ("key_from", ["header:a", max]),
        ]
        for name, value in invalid:
            with self.subTest(name, value=value), self.assertRaisesRegex(ValueError, name):
                PathTable({}, {"caller": str, name: value})

    def test_an_invalid_table_is_refused(self):
        invalid = [{"/a": HOOK, "/b": HOOK}, {"/a": {**HOOK, "operation": "http"}}, {"/a": {**HOOK, "only": ["/id"]}},
                   {"/a": {**HOOK, "outcomes": {400: "rejected"}}},
                   {"/a": {"first_sent_from": "header", "fingerprint_headers": ["Idempotency-First-Sent"]}},
                   {"/a": {**HOOK, "keep_body": True}}, {"/a": {**HOOK, "request_bytes": 2 << 20}},
                   {"/a": {"key_from": ["header:a", "form:b"], "request_bytes": 2 << 20}},
                   {"/a": None}, {"/a/<id>": {}}, {"/a/{id:int}": {}}, {"/a/{id}": {"key_from": "path:key"}}]
        for routes in invalid:
            with self.subTest(routes), self.assertRaises(ValueError):
                PathTable(routes, {"caller": str})

    def test_a_webhook_inherits_nothing_that_judges_other_routes(self):
        options = {"outcomes": {500: "release"}, "key_from": "json:/order"}
        route, _ = PathTable({"/a": HOOK}, {"caller": str, "first_sent": str, "first_sent_from": "key", **options}).match("/a")
        self.assertEqual((route.details, route.rules.get("first_sent_from")), ({}, None))
        self.assertEqual((route.rules.get("outcomes"), route.key_name), (None, "/id"))

    def test_other_spellings_are_protected_but_never_exempt(self):
        table = PathTable({"/a/{id}/b": {"operation": "own"}, "/open": hapax.EXEMPT}, {"caller": str})
        for path in ("/a/X/b", "//A/X//b/", "/a/X/b\n"):
            route, parameters = table.match(path)
            self.assertEqual((route.operation, parameters), ("own", {"id": "X"}))
        self.assertIsNone(table.match("/open")[0])
        self.assertEqual(table.match("/OPEN")[0].operation, "http")

    def test_a_caller_is_a_string_an_integer_or_a_uuid(self):
        route = Route({"caller": str, "tenant": "t"})
        self.assertEqual([route.tenant_of(it) for it in (0, "m-1", " ", None)], ["t/0", "t/m-1", None, None])
        self.assertEqual([route.tenant_of(it) for it in ("None", "AnonymousUser")], [None, None])
        self.assertEqual(route.tenant_of(merchant := uuid.uuid4()), f"t/{merchant}")
        for caller in (True, 1.0, b"m-1", object()):
            self.assertRaises(TypeError, route.tenant_of, caller)

    def test_a_late_response_is_a_stream_only_if_it_goes_on(self):
        for chunks, is_stream in [([b"a"], False), ([b"a", b"b", b"c"], True)]:
            buffer = Buffer(200, [], called=now() - 60)
            body = buffer.fill(iter(chunks))
            self.assertEqual((buffer.is_stream, b"".join(body)), (is_stream, b"".join(chunks)))
