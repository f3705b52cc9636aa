"""Requests and results of Python's ordinary types: different requests stay different, and no result is emptied."""

import json
import logging
import subprocess
import sys
import unittest
from collections import deque
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import cached_property
from importlib.util import find_spec
from random import Random
from uuid import UUID

import hapax
from hapax._forms import loaded, result_json
from hapax._request import request_of

from .support import OPERATION, KeyedTest, raising
from .values import JSON_SCALARS, OTHER_SCALARS, WITHOUT_FORM, Charge, Money, Order, Pair, Refund, Side, any_value, json_value

SCALARS = JSON_SCALARS + OTHER_SCALARS


def released_json(value):
    """What stored records hold."""
    return json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()


def compared(value):
    """What the node compares, for which the order of members means nothing."""
    request = request_of(value)
    return loaded(request.form), request.types, request.claimed_types


def meaning(value):
    """Equal for two values if and only if they are the same request. It does not use the code under test."""
    if isinstance(value, (list, tuple, deque)):
        return "sequence", tuple(map(meaning, value))
    if isinstance(value, set):
        return "set", frozenset(map(meaning, value))
    if isinstance(value, dict):
        return "mapping", frozenset((meaning(key), meaning(item)) for key, item in value.items())
    if isinstance(value, (Charge, Refund)):
        return type(value), meaning(value.amount)
    return type(value), value


def leaves(value):
    """The number of values without parts."""
    if isinstance(value, (Charge, Refund)):
        return leaves(value.amount)
    if isinstance(value, (list, tuple, deque, set, dict)):
        return sum(map(leaves, value.values() if isinstance(value, dict) else value))
    return 1


class MultiValueDict(dict):
    """Like the forms of web frameworks."""

    def getlist(self, key):
        return super().__getitem__(key)

    def items(self):
        return [(key, self.getlist(key)[-1]) for key in self]


class Properties(unittest.TestCase):
    def test_what_json_can_write_keeps_its_text(self):
        random = Random(1)
        for _ in range(1000):
            value = json_value(random)
            self.assertEqual(request_of(value).form.text, released_json(value))
            self.assertEqual(result_json(value), released_json(value))

    def test_different_requests_never_share_form_and_types(self):
        random, seen, repeats = Random(2), {}, 0
        for _ in range(6000):
            value = any_value(random, SCALARS)
            request = request_of([value])
            first = seen.setdefault((json.dumps(loaded(request.form), sort_keys=True), request.types), value)
            self.assertEqual(meaning(value), meaning(first))
            repeats += first is not value
        self.assertGreater(min(len(seen), repeats), 500)

    def test_equal_requests_have_one_form(self):
        for one, other in [({8, 0}, frozenset([0, 8])), (Decimal("100"), Decimal("1.00E+2")), (Decimal("-0.0"), Decimal(0)),
                           ({(1,): 1, (2,): 2}, {(2,): 2, (1,): 1}), ({1: Side.BUY, 2: 0}, {2: 0, 1: Side.BUY})]:
            self.assertEqual(compared(one), compared(other))

    def test_stored_forms_and_digests_never_change_and_do_not_depend_on_the_process(self):
        program = """from tests.test_forms import *
request = request_of([{"b", "a", "c"}, {1: b"a"}, {(1, 2): Decimal("1.50")}, Charge(Side.BUY), Money(5, "EUR")])
print(request.form.text.decode(), request.types)"""
        form = '[{"$set":["a","b","c"]},{"1":{"$bytes":"YQ=="}},{"$map":[[[1,2],"1.5"]]},{"amount":"buy"},5]'
        for seed in "12":
            printed = subprocess.check_output([sys.executable, "-B", "-c", program], env={"PYTHONHASHSEED": seed}, text=True)
            self.assertEqual(printed.split(), [form, "c0b9e03a14c947be18e88dee8034677d"])


class Requests(KeyedTest):
    def test_different_requests_are_a_mismatch_in_either_order(self):
        pairs = [
            ({1: "a"}, {"1": "a"}), ({True: 1}, {"true": 1}), ({None: 1}, {"null": 1}), ({1: "a", "1": "b"}, {1: "b", "1": "a"}),
            ({1, 2}, [1, 2]), ({1}, {"$set": [1]}), ([b"a"], ["YQ=="]), ([b"a"], [{"$bytes": "YQ=="}]), (b"1", 1),
            (Charge(10), Refund(10)), (Side.BUY, Order.BUY), (Money(5, "EUR"), Money(5, "USD")), (2**53, 2**53 + 1),
            (Decimal("1.000000000000000000000000000000001"), Decimal("1.000000000000000000000000000000002")),
            (MultiValueDict(item=["a", "z"]), MultiValueDict(item=["b", "z"])),
        ]
        for first, second in pairs + [pair[::-1] for pair in pairs]:
            with self.subTest(first=first, second=second):
                self.new_key()
                self.execute(first, lambda run: "first")
                with self.assertRaises(hapax.Mismatch):
                    self.replay(second)
                self.assertEqual(self.replay(first), "first")

    def test_numbers_of_any_size_are_exact(self):
        self.execute([10**30, 1e16], lambda run: "first")
        self.assertEqual(self.replay([10**30, 10**16]), "first")
        with self.assertRaises(hapax.Mismatch):
            self.replay([10**30 + 1, 1e16])

    def test_records_replay_to_and_from_callers_that_know_only_the_json(self):
        request, sent = {"items": {17: 2}, "pair": Pair(1, 2)}, {"items": {"17": 2}, "pair": [1, 2]}
        token = self.client.call("claim", OPERATION, self.key, request=sent)["token"]
        self.client.call("complete", OPERATION, self.key, token=token, result="of theirs")
        self.assertEqual(self.replay(request), "of theirs")
        self.new_key()
        self.execute(request, lambda run: "of ours")
        self.assertEqual(self.client.call("claim", OPERATION, self.key, request=sent)["result"], "of ours")

    def test_a_typed_request_is_the_same_as_its_json(self):
        self.execute(Charge(Decimal("9.99")), lambda run: "first")
        self.assertEqual(self.replay({"amount": "9.99"}), "first")

    def test_attributes_beside_the_declared_fields_count(self):
        class Public(Charge):
            def __init__(self, cents):
                super().__init__("eur")
                object.__setattr__(self, "cents", cents)

        class Private(Charge):
            def __init__(self, cents):
                super().__init__("eur")
                object.__setattr__(self, "_cents", cents)

        class Money(Decimal):
            def __init__(self, text):
                self._currency = text

            def __new__(cls, text):
                return super().__new__(cls, 10)

        for kind in (Public, Private, Money):
            self.new_key()
            self.execute(kind("10"), lambda run: Public(10))
            self.assertEqual(self.replay(kind("10")), {"amount": "eur", "cents": 10})
            with self.assertRaises(hapax.Mismatch):
                self.replay(kind("9999"))

    def test_only_the_chosen_fields_count(self):
        fields = {"amount": "/amount"}
        self.execute({"amount": {1: 2}, "sent": {3: 4}}, lambda run: "first", fields=fields)
        self.assertEqual(self.replay({"amount": {1: 2}, "sent": Side.BUY}, fields=fields), "first")
        with self.assertRaises(hapax.Mismatch):
            self.replay({"amount": {"1": 2}}, fields=fields)

    def test_what_the_work_caches_in_its_request_does_not_count(self):
        class Basket(list):
            total = cached_property(sum)

        basket = Basket([1, 2])
        self.execute(basket, lambda run: basket.total)
        self.assertEqual(self.replay(basket), 3)

    def test_a_request_without_a_form_is_refused_before_the_claim(self):
        circle = []
        circle.append(circle)
        for _ in self.each_client():
            for value in [*WITHOUT_FORM, circle, iter([1]), {float("nan"): 1}]:
                with self.assertRaises(TypeError) as caught:
                    self.replay({"deep": [value]})
                self.assertIsInstance(caught.exception, ValueError)
            self.assertEqual(self.state(), "absent")

    def test_work_that_changes_its_key_still_completes_it(self):
        self.key = bytearray(self.key.encode())
        self.execute(1, lambda run: self.key.append(0))
        self.key.pop()
        self.assertEqual(self.state(), "completed")


class Results(KeyedTest):
    def setUp(self):
        super().setUp()
        logging.disable(logging.ERROR)
        self.addCleanup(logging.disable, logging.NOTSET)

    def test_a_replay_equals_the_first_answer_or_is_omitted(self):
        random, omitted = Random(3), 0
        for number in range(80):
            value, self.is_async = [any_value(random, SCALARS + WITHOUT_FORM)], number % 2
            self.new_key()
            hooks = {"decode": list} if number % 4 < 2 else {}
            first = self.execute(1, lambda run, value=value: value, **hooks).value
            self.assertEqual(leaves(first), leaves(value), value)
            if first is value:
                omitted += 1
                self.assertRaises(hapax.Spent, self.replay)
            else:
                self.assertEqual(repr(self.replay(**hooks)), repr(first))
        self.assertTrue(5 < omitted < 40, omitted)

    def test_ordinary_types_have_an_exact_form(self):
        value = {UUID(int=1): [Decimal("9.90"), date(2026, 1, 2), datetime(2026, 1, 2, 3, 4, 5, 6, UTC), time(1),
                               timedelta(seconds=-1.5), timedelta(seconds=100), Charge(Side.BUY), {2, 1}, b"a", 10**30]}
        form = {"00000000-0000-0000-0000-000000000001": ["9.90", "2026-01-02", "2026-01-02T03:04:05.000006+00:00", "01:00:00",
                                                         "-PT1.5S", "PT100S", {"amount": "buy"}, [1, 2], "YQ==", 10**30]}
        for _ in self.each_client():
            self.assertEqual(self.execute(1, lambda run: value).value, self.replay())
            self.assertEqual(self.replay(decode=dict), form)

    def test_keys_that_share_a_name_are_not_merged(self):
        self.assertEqual(self.execute(1, lambda run: {1: "a", "1": "b"}).value, {1: "a", "1": "b"})
        self.assertRaises(hapax.Spent, self.replay)

    def test_hooks_rebuild_the_result_for_every_caller(self):
        hooks = {"encode": lambda it: [it.real, it.imag], "decode": lambda it: complex(*it)}
        for _ in self.each_client():
            self.assertEqual([self.execute(1, lambda run: 1 + 2j, **hooks).value, self.replay(**hooks)], [1 + 2j] * 2)
            self.assertEqual(self.replay(), [1, 2])

    def test_a_hook_that_fails_leaves_the_key_completed(self):
        self.assertEqual(self.execute(1, lambda run: 7, encode=raising(KeyError()), decode=str).value, 7)
        self.assertRaises(hapax.Spent, self.replay)
        self.new_key()
        with self.assertRaises(KeyError):
            self.execute(1, lambda run: 7, decode=raising(KeyError()))
        self.assertEqual(self.replay(), 7)

    def test_a_refusal_whose_reason_is_not_kept_stays_a_refusal(self):
        self.assertRaises(hapax.Rejected, self.execute, 1, raising(hapax.Reject(object())))
        self.assertRaises(hapax.Rejected, self.replay)

    def test_checkpoints_and_resolved_results_have_the_same_forms(self):
        with self.assertRaises(ZeroDivisionError):
            self.execute(1, lambda run: run.checkpoint(Charge(Decimal("1.50"))) or 1 / 0)
        with self.assertRaises(hapax.InDoubt) as caught:
            self.replay()
        self.assertEqual(caught.exception.answer["checkpoint"], '{"amount":"1.50"}')
        token = caught.exception.answer["token"]
        self.client.call("resolve", OPERATION, self.key, token=token, verdict="complete", result=Decimal("1.50"), reason="asked")
        self.assertEqual(self.replay(decode=Decimal), Decimal("1.50"))

    @unittest.skipUnless(find_spec("pydantic"), "pydantic is not installed")
    def test_pydantic_models(self):
        import pydantic

        class Payment(pydantic.BaseModel):
            amount: Decimal = pydantic.Field(alias="Amount")
            link: pydantic.HttpUrl = pydantic.HttpUrl("https://example.com/")
            card: pydantic.SecretStr | None = pydantic.Field(None, exclude=True)

        request, result = Payment(Amount="9.99", card="4242"), Payment(Amount="9.99")
        self.execute(request, lambda run: request)
        self.assertEqual(self.replay(request, decode=dict), {"Amount": "9.99", "link": "https://example.com/"})
        self.assertEqual(self.replay(request, decode=Payment.model_validate), result)
        with self.assertRaises(hapax.Mismatch):
            self.replay(Payment(Amount="9.99", card="5555"))

        class Receipt(pydantic.BaseModel):
            number: int = pydantic.Field(0, serialization_alias="receiptNumber")

        self.new_key()
        self.execute(1, lambda run: Receipt(number=7))
        self.assertEqual(self.replay(decode=Receipt.model_validate), Receipt(number=7))
