"""The options of a middleware or of one of its routes, checked."""

import base64
import contextlib
import copy
import enum
import hashlib
import json
import re
import uuid
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import timedelta
from typing import Any, Final, Literal

from .._aio import AsyncClient
from .._client import Client, shared_client
from .._doubt import Doubt
from .._options import ExceptionFilter, Exceptions, accepts, duration_ms, recovery_of
from .head import OVERRIDE_HEADERS, UNSAFE_METHODS, AllButSafeMethods, Head
from .key_from import DEFAULT_HEADER, places_of
from .refusals import BODY_BYTES_MAX
from .rules import SIGNATURE_HEADERS, WEBHOOK_KEYS, Rules, check_rules, first_sent_header, require, strings

_TENANT: Final = re.compile(r"[a-z0-9._-]{1,64}(/[a-z0-9._-]{1,64}){0,3}")
_PLAIN_CALLER: Final = re.compile(rb"[a-z0-9._-]{1,63}")
_MISSING_CALLERS: Final = ("", "None", "AnonymousUser")  # What `str` makes of a missing id.
_DEFAULT_TEXT: Final = re.compile(r" at 0x[0-9a-fA-F]+>")  # What it makes of an object without `__str__`.
_JWT_PIECE: Final = re.compile(r"[A-Za-z0-9._-]+")
_FOR_ANY_REQUEST: Final = ("caller", "client", "tenant", "refusal", "wait_ms", "request_bytes")
_WAIT_MS: Final = 10_000
_WAIT_MS_MAX: Final = 60_000


class Marker(enum.Enum):
    """Choices that must be explicit."""

    ONE_CALLER = enum.auto()
    EXEMPT = enum.auto()


#: As `caller`: all clients are one caller, and share their keys.
ONE_CALLER: Final = Marker.ONE_CALLER
#: In `routes`: the middleware leaves this route alone.
EXEMPT: Final = Marker.EXEMPT


class RouteOptions(Rules, total=False):
    """The options of docs/reference/idempotency-key.md. Functions get the framework's request first, and may be async."""

    caller: Callable[[Any], Any] | Literal[Marker.ONE_CALLER]
    client: Client | AsyncClient | None
    tenant: str | None
    operation: str
    methods: Collection[str]
    required: bool
    unavailable: Literal["refuse", "pass"]
    key_from: str | Sequence[str] | Callable[[Any, bytes], Any] | None
    verify: Callable[[Any, bytes], Any] | None
    verified_by_proxy: bool
    refusal: Callable[[Any, dict[str, Any]], Any] | None
    wait_ms: int
    request_bytes: int
    warn: bool
    recover: Callable[[Any, Doubt], Any] | None
    recover_after: timedelta | None
    retryable: Exceptions
    value: Callable[[Any], Any] | None
    label: Callable[[Any], Any] | None
    first_sent: Callable[[Any], Any] | None
    only_flows: bool
    repeat_within: timedelta | str | None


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
        self.verify = given.pop("verify", None)
        self._is_verified_by_proxy = given.pop("verified_by_proxy", False)
        self.refusal = given.pop("refusal", None)
        self.wait_ms: int = given.pop("wait_ms", _WAIT_MS)
        self.request_bytes: int = given.pop("request_bytes", BODY_BYTES_MAX)
        self.only_flows: bool = given.pop("only_flows", False)
        self.repeat_within_ms = duration_ms("repeat_within", given.pop("repeat_within", None))
        self.rules: dict[str, Any] = check_rules(given) | ({"only_flows": True} if self.only_flows else {})
        #: Whether a failure of the handler may leave a doubt.
        self.marks = self.rules.get("on_failure") != "retry" and not self.only_flows and self.repeat_within_ms is None
        self.is_webhook = "webhook" in self.rules
        self.has_secret = "secret" in self.rules
        self._check()
        self._check_webhook()

        self.key_function = key_from if callable(key_from) else None
        default_key = WEBHOOK_KEYS.get(self.rules.get("webhook", ""), f"header:{DEFAULT_HEADER}")
        self._places = places_of(default_key if key_from is None else key_from)
        self.key_source, self.key_name = self._places[0] if len(self._places) == 1 else ("list", "")
        self.is_key_in_body = bool(self.key_names("json") or self.key_names("form"))
        is_found = self.request_bytes <= BODY_BYTES_MAX or not self.is_key_in_body
        require(is_found, "request_bytes must not exceed 1 MiB while the key is in the body: let a function in key_from find it")
        if key_from and self.key_source not in ("path", "function"):
            texts = [":".join(place) for place in self._places]
            self.rules["key_from"] = texts if len(texts) > 1 else texts[0]
        if not self.required:
            self.rules["required"] = False

        of_rules = filter(None, [first_sent_header(self.rules), *self.rules.get("fingerprint_headers", ())])
        names = ["content-type", "content-encoding", DEFAULT_HEADER, *OVERRIDE_HEADERS, *self.key_names("header"), *of_rules]
        names += SIGNATURE_HEADERS if self.has_secret else ()
        #: The only headers of a request that a node sees.
        self.headers = tuple(dict.fromkeys(names))
        #: Whether the header of an optional key may be misspelt, since no request has had it.
        self.awaits_header = not self.required and self.key_source == "header" and self.key_name != DEFAULT_HEADER

        # A key in the path or the body names an object, which other methods may change many times.
        if options.get("methods") is None or self.key_source == "header":
            self._for_other_methods = self._with_optional_key()
        else:
            self._for_other_methods = Route({name: options.get(name) for name in _FOR_ANY_REQUEST})._with_optional_key()

    def for_request(self, head: Head) -> Route | None:
        """The options for a request with this method, or None if it passes."""
        if self.checks_signature and self.is_webhook:  # Its handler relies on that, whatever the method.
            return self
        if head.is_grpc and not self.verify:  # Any sender can choose that type.
            return self if any(map(head.header, self.key_names("header") or [DEFAULT_HEADER])) else None
        if head.is_protected(self.methods):
            return self
        return self._for_other_methods if head.is_protected(AllButSafeMethods()) else None

    @property
    def checks_signature(self) -> bool:
        return self.verify is not None or self.has_secret

    def key_names(self, source: str) -> list[str]:
        """The names of the key's parts in this source."""
        return [place.name for place in self._places if place.source == source]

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

    def _with_optional_key(self) -> Route:
        route = copy.copy(self)
        route.required = False
        route.rules = {**self.rules, "required": False}
        route.awaits_header = False
        route.recovery = self.recovery if self.is_webhook else None  # Asked about a DELETE, it would find what the POST has made.
        return route

    def _check_webhook(self) -> None:
        require(isinstance(self._is_verified_by_proxy, bool), "verified_by_proxy must be True or False")
        require(self.is_webhook or not self._is_verified_by_proxy, "verified_by_proxy applies only to a webhook")
        require(not self.is_webhook or self.checks_signature or self._is_verified_by_proxy,
                "anyone could forge this webhook: give the sender's secret, or verify, or declare verified_by_proxy=True")
        is_always_sent = self.unavailable == "refuse" and self.required and self.request_bytes <= BODY_BYTES_MAX
        require(is_always_sent or not self.has_secret,
                'a node checks secret, so with unavailable="pass", required=False or request_bytes over 1 MiB, use verify instead')
        require(self.checks_signature or "keep_body" not in self.rules,
                "keep_body needs secret or verify, or anyone with an id could read the body")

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
        require(isinstance(self.only_flows, bool), "only_flows must be True or False")
        require(not self.only_flows or (self.repeat_within_ms is None and not self.recovery),
                "only_flows must not be combined with repeat_within or recover: give each step its own")
        require(isinstance(self.warn, bool), "warn must be True or False")
        require(self.unavailable in ("refuse", "pass"), 'unavailable must be "refuse" or "pass"')
        require(self.verify is None or _takes(self.verify, 2), "verify must be a function of the request and its body")
        require(self.refusal is None or _takes(self.refusal, 2), "refusal must be a function of the request and the document")
        require(type(self.wait_ms) is int and 0 <= self.wait_ms <= _WAIT_MS_MAX, f"wait_ms must be from 0 to {_WAIT_MS_MAX}")
        require(type(self.request_bytes) is int and self.request_bytes > 0, "request_bytes must be a whole number above 0")
        for name, function in self.details.items():
            require(_takes(function, 1), f"{name} must be a function of the request")


def is_unstable(caller: object) -> bool:
    """Whether a retry may have another caller, and so another tenant: an object's default text, or a token that is renewed."""
    return isinstance(caller, str) and (bool(_DEFAULT_TEXT.search(caller)) or any(map(_expires, _JWT_PIECE.findall(caller))))


def _expires(piece: str) -> bool:
    if len(parts := piece.split(".")) == 3:
        with contextlib.suppress(ValueError, RecursionError):
            claims = json.loads(base64.urlsafe_b64decode(parts[1] + "=="))
            return isinstance(claims, dict) and "exp" in claims
    return False


def _takes(function: object, count: int) -> bool:
    return callable(function) and accepts(function, (None,) * count, {})
