"""The claim of a middleware carries the mark, once a node has said that it takes that."""

import io
import unittest
import uuid
from wsgiref.util import setup_testing_defaults

import hapax
from hapax.wsgi import IdempotencyMiddleware

from .proxy import Proxy, Request, problem


def losing(status, reply):
    """Loses the answer to the first claim with the mark, and answers its copy with this reply."""
    script = iter([lambda request: request.forward() and None, lambda request: problem(status, reply)])
    return lambda request: next(script, Request.forward)(request) if "not_after_ms" in request.body else request.forward()


class Marking(unittest.TestCase):
    def serve(self, treat=Request.forward, **options):
        def relay(request):
            if request.verb != "http/release":
                return treat(request)
            status, answer = request.forward()
            return status, {**answer, "witness": {"time_ms": 1 << 50}}  # It ends the repetition, which would outlive the test.

        def app(environ, start_response):
            self.marks.append(self.record()["marked"])
            start_response("200 OK", [])
            return []

        self.proxy, self.marks, self.operation = Proxy(self, relay), [], options.get("operation", "http")
        self.client = hapax.Client(self.proxy.url)
        self.app = IdempotencyMiddleware(app, client=self.client, caller=hapax.ONE_CALLER, **options)

    def post(self, body=b""):
        self.key, statuses = str(uuid.uuid4()), []
        environ = {"REQUEST_METHOD": "POST", "HTTP_IDEMPOTENCY_KEY": self.key}
        environ |= {"CONTENT_LENGTH": str(len(body)), "wsgi.input": io.BytesIO(body)}
        setup_testing_defaults(environ)
        response = self.app(environ, lambda status, *_: statuses.append(status))
        list(response)
        getattr(response, "close", list)()
        return int(statuses[0][:3])

    def record(self):
        return hapax.Client().call("get", self.operation, self.key)

    @property
    def verbs(self):
        return [it.verb + ("+mark" if it.body.get("mark") else "") for it in self.proxy.requests]

    def test_a_request_is_two_calls_unless_it_is_large(self):
        self.serve()
        self.assertEqual((self.post(), self.post(b"x" * 20_000), self.marks), (200, 200, [True, True]))
        self.assertEqual(self.verbs, ["http/claim+mark", "http/end", "http/claim", "renew+mark", "http/end"])

    def test_a_delivery_that_may_run_again_is_not_marked(self):
        self.serve(webhook="github", on_failure="retry", operation="hooks", key_from="header:Idempotency-Key",
                   verified_by_proxy=True)
        self.assertEqual((self.post(), self.marks, self.verbs), (200, [False], ["http/claim", "http/end"]))
        self.assertIs(self.proxy.requests[0].body["mark"], False)

    def test_a_refused_mark_is_set_apart(self):
        self.serve(lambda it: problem(409, "too_late") if "not_after_ms" in it.body else it.forward())
        self.assertEqual((self.post(), self.marks), (200, [True]))
        self.assertEqual(self.verbs, ["http/claim+mark", "http/claim", "renew+mark", "http/end"])

    def test_a_lost_grant_is_given_up(self):
        self.serve(losing(403, "forbidden"))
        with self.assertLogs("hapax"):
            self.assertEqual((self.post(), self.marks), (503, []))
        self.client.close()
        self.assertEqual((self.verbs, self.record()["state"]), (["http/claim+mark", "http/claim+mark", "http/release"], "open"))

    def test_the_key_of_an_unprotected_run_is_not_released(self):
        def mute(request):
            answer = request.forward()
            return None if "not_after_ms" in request.body else answer

        self.serve(mute, unavailable="pass")
        with self.assertLogs("hapax"):
            self.assertEqual((self.post(), self.marks), (200, [True]))
        self.client.close()
        self.assertEqual(set(self.verbs), {"http/claim+mark"})

    def test_the_doubt_of_a_lost_grant_is_freed(self):
        self.serve(losing(409, "in_doubt"))
        self.assertEqual((self.post(), self.marks), (200, [True]))
        self.client.close()
