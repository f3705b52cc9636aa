"""Seeded values have the forms, digests and tags that stored records hold. A change of any would make retries mismatch."""

import hashlib
import json
import logging
import unittest
from collections import ChainMap, Counter, OrderedDict, UserDict, UserList, deque
from dataclasses import dataclass
from decimal import Decimal
from random import Random
from types import MappingProxyType, SimpleNamespace
from typing import Any

from hapax._forms import Written, loaded
from hapax._request import request_of
from hapax._result import NO_FORM, success_form, typed_result

from .values import JSON_SCALARS, NAMES, OTHER_SCALARS, WITHOUT_FORM, Charge, Currency, Level, Money, Pair, Side

#: One for each 500 values.
DIGESTS = [
    "c6db99ed3468", "faa87ee83788", "a41bd9a137cf", "de9dad1e37c0", "af154316540c", "9b009c198db9", "0bacf0a75914", "2fd896c882fc",
]


class Name(str):
    pass


class Basket(dict):
    owner = None


class Lines(list):
    pass


@dataclass
class Line:
    amount: Decimal
    parts: list[dict[str, Any]] | None = None


class Receipt:
    def __init__(self, content):
        self._content = content

    def to_dict(self):
        return {"content": self._content}


LEAVES = [*JSON_SCALARS * 4, *OTHER_SCALARS, Level.HIGH, Currency.EUR, Money(5, "EUR"), Name("a"), -0.0, Decimal("1.50")]
#: No two have one form, which would leave their order in a set open.
MEMBERS = [*JSON_SCALARS, Decimal("9.99"), Side.BUY, (1, 2)]
KEYS = [*NAMES * 3, "", "~", "-1e5", "amount/", 1, 1.5, True, None, (1, 2), Side.BUY, Currency.EUR, Level.HIGH, Name("a")]
HINTS = [
    Any, Any, dict, list, dict[str, Any], list[dict[str, int]], dict[int, str], list[Decimal], list[Line], Line, Charge | None,
    tuple[int, ...], dict[str, list[str | None]], str, float | None,
]


def pick(random, choices):
    """Only `random()` gives the same numbers in every version of Python."""
    return choices[int(random.random() * len(choices))]


def value_of(random, depth=3):
    if random.random() < 0.01:
        return pick(random, [*WITHOUT_FORM, iter([1])])
    if depth == 0 or random.random() < 0.2:
        return pick(random, LEAVES)
    items = [value_of(random, depth - 1) for _ in range(pick(random, range(4)))]
    members, first = {pick(random, KEYS): item for item in items}, items[0] if items else None
    basket = Basket(members)
    basket.owner = pick(random, [None, "a"])
    return pick(random, [
        *[items, members] * 10, tuple(items), deque(items), Lines(items), UserList(items), {pick(random, MEMBERS) for _ in items},
        OrderedDict(members), UserDict(members), ChainMap(members), Counter(members), MappingProxyType(members), basket,
        frozendict(members), members.values(), Pair(first, items), Charge(first), Line(first, [members]), Receipt(first),
        SimpleNamespace(a=first, b=None), {"amount": "1.50", "parts": [members]},
    ])


def shown(value):
    """Its types and content, in an order that does not depend on the process."""
    if isinstance(value, (set, frozenset)):
        return [type(value).__name__, sorted(map(repr, value))]
    if isinstance(value, (dict, frozendict)):
        return [type(value).__name__, [[shown(key), shown(item)] for key, item in value.items()]]
    if isinstance(value, (list, tuple, deque)):
        return [type(value).__name__, list(map(shown, value))]
    return [type(value).__name__, shown(vars(value))] if isinstance(value, (Charge, Line, SimpleNamespace)) else repr(value)


def as_request(value, fields):
    try:
        request = request_of(value, fields)
    except TypeError as error:
        return str(error)
    return [repr(request.form.text if isinstance(request.form, Written) else request.form), request.types, request.claimed_types]


def as_result(value, hint):
    try:
        form = success_form("pay", value, None)
    except TypeError as error:
        return str(error)
    if form is NO_FORM:
        return None
    given, tag = typed_result(value, form, hint)
    return [shown(loaded(form)), shown(given), tag]


class StoredForms(unittest.TestCase):
    def test_they_never_change(self):
        logging.disable(logging.ERROR)
        self.addCleanup(logging.disable, logging.NOTSET)
        random, digests = Random(1), []
        for _ in range(8):
            digest = hashlib.sha256()
            for _ in range(500):
                value, fields = value_of(random), pick(random, [None, None, {"one": "/a", "other": "/0/a~1b"}])
                digest.update(json.dumps([as_request(value, fields), as_result(value, pick(random, HINTS))]).encode())
            digests.append(digest.hexdigest()[:12])
        self.assertEqual(digests, DIGESTS)
