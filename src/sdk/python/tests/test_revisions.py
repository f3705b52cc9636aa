"""Revisions, beyond the cases of every SDK: the decorator, and values that only Python has."""

import asyncio
import pickle
import socket
from decimal import Decimal

import hapax
from hapax import idempotent

from .support import OPERATION, KeyedTest


class Revisions(KeyedTest):
    def event(self, sequence, **more):
        return {"subscription": self.key, "sequence": sequence, **more}

    def test_the_decorator_orders_events(self):
        once = idempotent("subscriptions.sync", key=lambda e: e["subscription"], revision=lambda e: e["sequence"],
                          request=lambda e: e)

        @once
        def apply(event):
            self.ran.append(event["sequence"])

        @once
        async def apply_async(event):
            self.ran.append(event["sequence"])

        for _ in self.each_client():
            send = (lambda event: asyncio.run(apply_async(event))) if self.is_async else apply
            send(self.event(7))
            send(self.event(7))
            with self.assertRaises(hapax.Superseded) as caught:
                send(self.event(6))
            self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).current, 7)
            send(self.event("008"))
            self.assertEqual(self.ran, [7, "008"])

    def test_expect_is_a_function_of_the_arguments(self):
        @self.decorate(revision=lambda event: event["sequence"], expect=lambda event: event.get("after"))
        def apply(event, run):
            return [run.revision, run.previous]

        self.assertEqual(apply(self.event(0)), [0, None])
        self.assertEqual(apply(self.event(1, after=0)), [1, 0])
        with self.assertRaises(hapax.RevisionConflict) as caught:
            apply(self.event(2, after=0))
        self.assertEqual(caught.exception.current, 1)

    def test_what_is_no_revision_is_refused_before_anything_is_sent(self):
        values = [-1, 2**63, 10**5000, str(2**63), "9" * 5000, 1.5, 7.0, float("nan"), True, False, Decimal(7), b"7", [7],
                  "", " 7", "7\n", "+7", "-1", "1_0", "1e3", "\u0667"]
        wrong = [{"revision": None}, *({"revision": it} for it in values), *({"revision": 99, "expect": it} for it in values)]
        with socket.socket() as gone:
            gone.bind(("127.0.0.1", 0))
            client = hapax.Client(f"http://127.0.0.1:{gone.getsockname()[1]}", timeout=0.1)
            for options in wrong:
                refused = self.assertRaisesRegex(ValueError, f"^{list(options)[-1]} must be")
                with refused:
                    client.call("claim", OPERATION, self.key, request=1, **options)
                with refused:
                    client.execute(OPERATION, self.key, 1, self.ran.append, **options)
                with refused:
                    self.decorate(client=client, **{name: lambda it=it: it for name, it in options.items()})(lambda: 1)()
