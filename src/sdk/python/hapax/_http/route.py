"""The options of a middleware or of one of its routes, checked."""

import enum
import hashlib
import re
import uuid
from collections.abc import Callable, Collection, Mapping
from datetime import timedelta
from typing import Any, Final, Literal

from .._aio import AsyncClient
from .._client import Client, shared_client
from .._doubt import Doubt
from .._options import ExceptionFilter, Exceptions, accepts, recovery_of
from .head import OVERRIDE_HEADERS, UNSAFE_METHODS
from .response import CREDENTIALS
from .rules import HEADER_NAME, WEBHOOK_KEYS, Rules, check_rules, first_sent_header, require, strings

_TENANT: Final = re.compile(r"[a-z0-9._-]{1,64}(/[a-z0-9._-]{1,64}){0,3}")
_PLAIN_CALLER: Final = re.compile(rb"[a-z0-9._-]{1,63}")
_MISSING_CALLERS: Final = ("", "None", "AnonymousUser")  # What `str` makes of a missing id.


class Marker(enum.Enum):
    """Choices that must be explicit."""

    ONE_CALLER = enum.auto()
    EXEMPT = enum.auto()


#: As `caller`: all clients are one caller, and share their keys.
ONE_CALLER: Final = Marker.ONE_CALLER
#: In `routes`: the middleware leaves this route alone.
EXEMPT: Final = Marker.EXEMPT


class RouteOptions(Rules, total=False):
    """The options of docs/guides/middleware.md. Functions get the framework's request first, and may be coroutine functions."""

    caller: Callable[[Any], Any] | Literal[Marker.ONE_CALLER]
    client: Client | AsyncClient | None
    tenant: str | None
    operation: str
    methods: Collection[str]
    required: bool
    unavailable: Literal["refuse", "pass"]
    key_from: str | Callable[[Any, bytes], Any] | None
    warn: bool
    recover: Callable[[Any, Doubt], Any] | None
    recover_after: timedelta | None
    retryable: Exceptions
    value: Callable[[Any], Any] | None
    label: Callable[[Any], Any] | None
    first_sent: Callable[[Any], Any] | None


class Route:
    """Checked options. The constructor raises BadValueError."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        given = {name: value for name, value in options.items() if value is not None}
        self.caller = given.pop("caller", None)
        self.operation: str = given.pop("operation", "http")
        self.methods = frozenset(method.upper() for method in strings("methods", given.pop("methods", ("POST", "PATCH"))))
        self.required: bool = given.pop("required", True)
        self.unavailable: str = given.pop("unavailable", "refuse")
        self.warn: bool = given.pop("warn", False)
        self.retryable = ExceptionFilter("retryable", given.pop("retryable", None))
        #: The functions that give members of the claim.
        self.details = {name: given.pop(name) for name in ("value", "label", "first_sent") if name in given}
        lookup, after = given.pop("recover", None), given.pop("recover_after", None)
        self.recovery = None if lookup is None and after is None else recovery_of(lookup, after, ("the request", "the doubt"))
        client, key_from = given.pop("client", None), given.pop("key_from", None)
        self._client: Client | None = client._client if isinstance(client, AsyncClient) else client
        self._tenant: str | None = given.pop("tenant", None)
        self.rules = check_rules(given)
        self._check()

        self.key_function = key_from if callable(key_from) else None
        default_key = WEBHOOK_KEYS.get(self.rules.get("webhook", ""), "header:idempotency-key")
        self.key_source, self.key_name = _key_place(default_key if key_from is None else key_from)
        if key_from and self.key_source in ("header", "json", "form"):
            self.rules["key_from"] = key_from
        if not self.required:
            self.rules["required"] = False
        key_header = [self.key_name] if self.key_source == "header" else []
        of_rules = filter(None, [first_sent_header(self.rules), *self.rules.get("fingerprint_headers", ())])
        #: The only headers of a request that a node sees.
        self.headers = tuple(dict.fromkeys(["content-type", "content-encoding", *OVERRIDE_HEADERS, *key_header, *of_rules]))

    @property
    def client(self) -> Client:
        return self._client or shared_client()  # Not kept: a test's fixture replaces the shared client.

    @property
    def tenant(self) -> str:
        return self.client._tenant if self._tenant is None else self._tenant

    def tenant_of(self, caller: object) -> str | None:
        """The caller's own tenant, or None if the caller is unknown."""
        if isinstance(caller, int) and not isinstance(caller, bool):
            caller = str(int(caller))
        elif isinstance(caller, uuid.UUID):
            caller = str(caller)
        if caller is not None and not isinstance(caller, str):  # Its text might be the same for all callers, or never the same.
            raise TypeError(f"caller must return a string, an integer, a UUID or None, not {type(caller).__name__}")
        if caller is None or caller.strip() in _MISSING_CALLERS:
            return None
        name = caller.encode(errors="surrogatepass")
        return f"{self.tenant}/{name.decode() if _PLAIN_CALLER.fullmatch(name) else hashlib.sha256(name).hexdigest()}"

    def _check(self) -> None:
        is_one = self.caller is ONE_CALLER
        require(is_one or _takes(self.caller, 1), "caller must be a function of the request, or hapax.ONE_CALLER")
        require(isinstance(self.client, Client), "client must be a hapax.Client or a hapax.AsyncClient")
        is_tenant = isinstance(self.tenant, str) and _TENANT.fullmatch(self.tenant)
        require(is_tenant, "tenant must be 1 to 4 segments of a-z 0-9 . _ -, joined by /")
        require(is_one or _TENANT.fullmatch(f"{self.tenant}/x"), "tenant has no room for the caller: 3 segments at most")
        is_operation = isinstance(self.operation, str) and re.fullmatch(r"[a-z0-9._-]{1,128}", self.operation)
        require(is_operation, "operation must be 1 to 128 of a-z 0-9 . _ -")
        require("webhook" not in self.rules or self.operation != "http", "a webhook needs an operation of its own")
        are_methods = self.methods and self.methods <= UNSAFE_METHODS
        require(are_methods, "methods must be some of POST, PATCH, PUT and DELETE")
        require(isinstance(self.required, bool), "required must be True or False")
        require(isinstance(self.warn, bool), "warn must be True or False")
        require(self.unavailable in ("refuse", "pass"), 'unavailable must be "refuse" or "pass"')
        for name, function in self.details.items():
            require(_takes(function, 1), f"{name} must be a function of the request")


def _takes(function: object, count: int) -> bool:
    return callable(function) and accepts(function, (None,) * count, {})


def _key_place(key_from: object) -> tuple[str, str]:
    if _takes(key_from, 2):
        return "function", ""
    source, _, name = str(key_from).partition(":")
    is_valid = {"header": HEADER_NAME.fullmatch(name), "json": name.startswith("/"), "form": name, "path": name}.get(source)
    require(is_valid, "key_from must be header:NAME, json:/POINTER, form:NAME, path:NAME, or a function of request and body")
    if source == "header":
        name = name.lower()
        require(name.replace("_", "-") not in CREDENTIALS, f"key_from: {name} is a credential, and operators see keys")
    return source, name
