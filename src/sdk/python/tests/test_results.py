"""A retry gets the same value as the first caller."""

import asyncio
import unittest
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, TypedDict
from uuid import UUID

import hapax

from .support import OPERATION, KeyedTest, raising
from .values import Level, Side

if TYPE_CHECKING:
    from bank import Account


@dataclass(frozen=True)
class Line:
    side: Side
    price: Decimal


@dataclass
class Receipt:
    lines: list[Line]
    paid: date | None = None


@dataclass
class CardReceipt(Receipt):
    last4: str = "4242"


@dataclass
class Page[T]:
    items: list[T]


@dataclass
class InCents:
    amount: int
    label: str = field(init=False)

    def __post_init__(self):
        self.label, self.amount = f"{self.amount} EUR", self.amount * 100


@dataclass
class Paid:
    receipt: Decimal | None = None


@dataclass
class Declined:
    reason: str = ""


@dataclass
class Booking:
    line: Line
    account: Account | None = None


class Split(NamedTuple):
    fee: Decimal
    side: Side


class Row(TypedDict):
    line: Line


LINE = Line(Side.BUY, Decimal("1.50"))


class Results(KeyedTest):
    def returning(self, value, hint=None):
        def work():
            self.ran.append(1)
            return value

        work.__annotations__ = {"return": hint} if hint else {}
        return self.decorate()(work)

    def assert_all_get(self, expected, value, hint=None):
        self.new_key()
        self.ran.clear()
        function = self.returning(value, hint)
        self.assertEqual([repr(function()), repr(function()), self.ran], [repr(expected), repr(expected), [1]])

    def test_built_in_types_need_no_annotation(self):
        for value in [
            Decimal("1.50"), (1, [Fraction(1, 3)]), {1: b"a", None: date(2026, 1, 2), UUID(int=1): {2}, 1.5: Path("a")},
            [datetime(2026, 1, 2, tzinfo=UTC), timedelta(days=-400, microseconds=1), "1.50"], Counter(a=2),
            [{"fee": Decimal(number)} for number in range(3000)], frozenset({(Decimal("1.0"), 2)}), frozendict(fee=Decimal(1)),
        ]:
            self.assert_all_get(value, value)

    def test_classes_come_from_the_annotation(self):
        for value, hint in [
            (Receipt([LINE], date(2026, 1, 2)), Receipt), (CardReceipt([]), Receipt | None), (None, Receipt | None),
            (LINE, "Receipt | Line"), ({Side.SELL: (LINE, Level.HIGH)}, dict[Side, tuple[Line, Level]]), (Page([LINE]), Page[Line]),
            (InCents(5), InCents), (Split(Decimal(1), Side.BUY), Split), ({"line": LINE}, Row), ("2026-01-02", date | str),
        ]:
            with self.subTest(hint=hint):
                self.assert_all_get(value, value, hint)

    def test_what_cannot_be_rebuilt_is_json_for_the_first_caller_too(self):
        self.assert_all_get({"side": "buy", "price": Decimal("1.50")}, LINE)
        self.assert_all_get({"side": "buy", "price": Decimal("1.50")}, LINE, "OnlyForTypeCheckers")
        self.assert_all_get([{"side": "buy", "price": "1.50"}], {LINE})
        self.assert_all_get({"other": 1}, {"other": 1}, Receipt)

    def test_a_name_that_only_type_checkers_import_spoils_no_other_annotation(self):
        @self.decorate()
        def book(account: Account | None) -> Booking:
            self.ran.append(1)
            return Booking(LINE, account)

        self.assertEqual([book(None), book(None), self.ran], [Booking(LINE), Booking(LINE), [1]])

    def test_coroutines_and_generators(self):
        async def fetch() -> Line:
            return LINE

        def lines() -> Iterator[Line]:
            yield LINE

        self.assertEqual([asyncio.run(self.decorate()(fetch)()) for _ in range(2)], [LINE] * 2)
        self.new_key()
        self.assertEqual([list(self.decorate()(lines)()) for _ in range(2)], [[LINE]] * 2)

    def test_other_readers_get_plain_json(self):
        self.returning(LINE, Line)()
        self.assertEqual(self.client.call("claim", OPERATION, self.key, request=1)["result"], {"side": "buy", "price": "1.50"})

    def test_a_result_without_tags_follows_the_annotation(self):
        self.execute(1, lambda run: {"lines": [{"side": "buy", "price": "1.50"}], "paid": "2026-01-02"})
        self.assertEqual(self.returning(None, Receipt | None)(), Receipt([LINE], date(2026, 1, 2)))

    def test_without_tags_a_union_is_never_guessed(self):
        self.execute(1, lambda run: {"reason": "no money"})
        self.assertEqual(self.returning(None, Paid | Declined)(), Declined("no money"))
        self.new_key()
        self.execute(1, lambda run: {})
        self.assertRaises(hapax.Spent, self.returning(None, Paid | Declined))

    def test_a_dict_that_was_stored_becomes_the_annotated_class(self):
        self.execute(1, lambda run: {"7": {"receipt": Decimal("1.0")}})
        self.assertEqual(self.returning(None, dict[int, Paid])(), {7: Paid(Decimal("1.0"))})

    def test_a_result_that_lacks_a_field_is_spent(self):
        self.execute(1, lambda run: {"side": "buy"})
        self.assertRaisesRegex(hapax.Spent, "give added fields a default", self.returning(LINE, Line))
        self.assertEqual(self.ran, [])

    def test_what_a_lookup_finds_keeps_its_types(self):
        self.assertRaises(TimeoutError, self.execute, 1, raising(TimeoutError()))
        self.assertEqual(repr(self.replay(recover=lambda doubt: Decimal("1.50"), recover_after=timedelta(0))), "Decimal('1.50')")

    @unittest.skipUnless(find_spec("pydantic"), "pydantic is not installed")
    def test_models(self):
        import pydantic

        class Payment(pydantic.BaseModel):
            amount: Decimal = pydantic.Field(alias="Amount")
            side: Side

        class Doubling(pydantic.BaseModel):
            amount: int

            @pydantic.field_validator("amount")
            @classmethod
            def double(cls, amount):
                return amount * 2

        payments = [Payment(Amount="9.90", side="buy")]
        self.assert_all_get(payments, payments, list[Payment])
        self.assert_all_get({"amount": 10}, Doubling(amount=5), Doubling)
