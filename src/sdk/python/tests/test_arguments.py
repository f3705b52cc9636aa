"""What a decorated function compares, and which keys and times its claim may have."""

import asyncio
import sqlite3
import unittest
from dataclasses import dataclass
from datetime import UTC, datetime
from importlib.util import find_spec

import hapax

from .support import OPERATION, KeyedTest, raising
from .values import Charge, Refund


class Arguments(KeyedTest):
    def once(self, **options):
        return hapax.idempotent(OPERATION, key=lambda *_, **__: self.key, **options)

    def test_every_argument_counts_however_it_is_passed(self):
        @self.once()
        def pay(to, run, cents, *notes, currency="EUR", **more):
            self.ran.append((to, cents))
            return f"receipt for {to}"

        self.assertEqual({pay("alice", 5), pay(cents=5, to="alice"), pay("alice", 5, currency="EUR")}, {"receipt for alice"})
        others = [(("bob", 5), {}), (("alice", 5, "x"), {}), (("alice", 5), {"currency": "USD"}), (("alice", 5), {"a": 1})]
        for args, kwargs in others:
            self.assertRaises(hapax.Mismatch, pay, *args, **kwargs)
        self.assertEqual(self.ran, [("alice", 5)])
        self.assertEqual(self.replay({"to": "alice", "cents": 5, "currency": "EUR"}), "receipt for alice")

    def test_self_and_a_default_without_a_form_do_not_count(self):
        class Shop:
            @self.once()
            async def pay(shop, cents):
                return cents

            @self.once()
            async def charge(self, cents, report=print):
                return cents

        self.assertEqual([asyncio.run(Shop().charge(5)) for _ in range(2)], [5, 5])
        self.assertRaises(hapax.Mismatch, asyncio.run, Shop().charge(6))
        self.assertRaisesRegex(TypeError, "`shop`", asyncio.run, Shop().pay(5))

    def test_what_cannot_be_compared_is_refused_before_the_claim(self):
        with self.assertRaisesRegex(TypeError, "return a constant"):
            self.once()(lambda run: self.ran.append(1))()
        with self.assertRaisesRegex(TypeError, "argument `database`.*Give `request`"):
            self.once()(lambda database, cents: self.ran.append(1))(sqlite3, 5)
        self.assertEqual((self.ran, self.state()), ([], "absent"))

    def test_a_misspelt_name_does_not_make_all_requests_the_same(self):
        for request in (lambda it: it.get("ammount"), lambda it: {"amount": it.get("total")}, lambda it: [it.get("cents")],
                        lambda it: {"payment": {"amount": it.get("total")}}):
            with self.assertRaisesRegex(TypeError, "nothing but None"):
                self.once(request=request)(lambda order: self.ran.append(order))({"amount": 5})
        self.assertEqual(self.ran, [])

    def test_a_missing_id_is_no_key(self):
        for key in (lambda order: str(order.get("id")), lambda order: f"m1:{order.get('id')}"):
            pay = hapax.idempotent(OPERATION, key=key, request=lambda order: order)(lambda order: self.ran.append(order))
            with self.assertRaises(hapax.HapaxError) as caught:
                pay({"amount": 5})
            self.assertEqual((caught.exception.reply, caught.exception.answer["field"], self.ran), ("invalid", "key", []))

    def test_a_brokers_time_is_a_datetime(self):
        self.assertRaisesRegex(ValueError, "queued_at", self.execute, 1, self.ran.append, queued_at=1_700_000_000)
        self.assertEqual(self.execute(1, lambda run: 7, queued_at=datetime.now(UTC)).value, 7)


class Types(KeyedTest):
    def test_another_class_does_not_get_the_result_that_an_operator_stored(self):
        self.assertRaises(TimeoutError, self.execute, Charge(5), raising(TimeoutError()))
        token = self.client.call("get", OPERATION, self.key)["token"]
        self.client.call("resolve", OPERATION, self.key, token=token, verdict="complete", result="charged", reason="asked")

        self.assertRaisesRegex(hapax.Mismatch, "other classes", self.replay, Refund(5))
        self.assertEqual([self.replay(Charge(5)), self.replay({"amount": 5})], ["charged"] * 2)

    def test_inner_classes_of_one_name_differ(self):
        class Debit:
            @dataclass
            class Request:
                cents: int

        class Credit:
            @dataclass
            class Request:
                cents: int

        self.execute(Debit.Request(5), lambda run: "debited")
        self.assertRaises(hapax.Mismatch, self.replay, Credit.Request(5))

    @unittest.skipUnless(find_spec("pydantic"), "pydantic is not installed")
    def test_a_models_private_attribute_counts(self):
        import pydantic

        class Transfer(pydantic.BaseModel):
            cents: int
            _account: str | None = None

        alice, bob = Transfer(cents=5), Transfer(cents=5)
        alice._account, bob._account = "alice", "bob"
        self.execute(alice, lambda run: "paid to alice")
        self.assertRaises(hapax.Mismatch, self.replay, bob)
        self.assertEqual(self.replay(alice), "paid to alice")
