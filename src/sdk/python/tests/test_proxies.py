"""A lazy proxy has the form of the value behind it."""

import unittest
from decimal import Decimal

from hapax._request import request_of
from hapax._result import success_form


class Proxy:
    """As those of Django, Werkzeug and lazy-object-proxy."""

    __class__ = property(lambda self: type(self._value))
    __module__ = property(lambda self: type(self._value).__module__)

    def __init__(self, value):
        self._value = value

    def __getattr__(self, name):
        return getattr(self._value, name)

    def __bool__(self):
        return bool(self._value)


class Proxies(unittest.TestCase):
    def test_in_a_request(self):
        self.assertIn('"1.5"', str(request_of({"amount": Proxy(Decimal("1.50"))})))

    def test_in_a_result(self):
        self.assertIn('"id"', str(success_form("pay", {"order": Proxy({"id": 1})}, None)))
