"""Random values of Python's ordinary types, from small pools so that near misses are common."""

import enum
from collections import OrderedDict, deque, namedtuple
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID


@dataclass(frozen=True)
class Charge:
    amount: Any


@dataclass(frozen=True)
class Refund:
    amount: Any


class Side(enum.Enum):
    BUY = "buy"
    SELL = "sell"


class Order(enum.Enum):
    BUY = "buy"


class Level(enum.IntEnum):
    HIGH = 7


class Currency(str, enum.Enum):  # noqa: UP042
    EUR = "eur"


class Money(int):
    def __new__(cls, amount, currency):
        made = super().__new__(cls, amount)
        made.currency = currency
        return made


Pair = namedtuple("Pair", "left right")

JSON_SCALARS = [
    None, True, False, 0, 1, -1, 0.1, 0.1 + 2**-56, 1e-7, 2**53, 2**53 + 1, 2**64 - 1, "", "1", "true", "null", "ä😀", "YQ==",
]
OTHER_SCALARS = [
    b"", b"a", b"\xff", Decimal("9.99"), Decimal("1.000000000000000000000000000000001"),
    Decimal("1.000000000000000000000000000000002"), Decimal("1E+400"), date(2026, 1, 2), datetime(2026, 1, 2),
    datetime(2026, 1, 2, microsecond=1), datetime(2026, 1, 2, tzinfo=UTC), time(1), timedelta(microseconds=1),
    timedelta(microseconds=-1), timedelta(days=1), UUID(int=1), UUID(int=2), Side.BUY, Side.SELL, Order.BUY, 10**30, 10**30 + 1,
]
WITHOUT_FORM = [float("nan"), float("inf"), object(), 1j, "\ud83d", len, Charge]
NAMES = ["a", "amount", "1", "true", "null", "$set", "$map", "$bytes", "a/b"]


def json_value(random, depth=3):
    """A value that `json.dumps` writes."""
    if depth == 0 or random.random() < 0.3:
        return random.choice([*JSON_SCALARS, Level.HIGH, Currency.EUR, Money(5, "EUR")])
    items = [json_value(random, depth - 1) for _ in range(random.randrange(3))]
    keys = random.sample(["a", "$set", "3", 2, 1.5, True, None, Level.HIGH, Currency.EUR], len(items))
    members = dict(zip(keys, items, strict=True))
    return random.choice([items, tuple(items), members, OrderedDict(members), Pair(items, members)])


def any_value(random, scalars, depth=2):
    if depth == 0 or random.random() < 0.25:
        return random.choice(scalars)
    items = [any_value(random, scalars, depth - 1) for _ in range(random.randrange(3))]
    keys = random.sample([*NAMES, 1, None, (1, 2), Side.BUY, UUID(int=1)], len(items))
    members, first = dict(zip(keys, items, strict=True)), items[0] if items else None
    unordered = {random.choice(scalars) for _ in items}
    return random.choice([items, tuple(items), deque(items), members, members, unordered, Charge(first), Refund(first)])
