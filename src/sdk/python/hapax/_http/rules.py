"""The options of a route that a node applies. They are checked here too, so that a mistake shows at the start."""

import re
from collections.abc import Collection, Mapping
from typing import Any, Final, Literal, TypedDict

from .._forms import BadValueError
from .response import CREDENTIALS

HEADER_NAME: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
WEBHOOK_KEYS: Final[dict[str, str]] = {
    "stripe": "json:/id",
    "github": "header:x-github-delivery",
    "shopify": "header:x-shopify-webhook-id",
    "standard": "header:webhook-id",
    "svix": "header:svix-id",
    "twilio": "header:i-twilio-idempotency-token",
    "adyen": "json:/notificationItems",  # The node knows its parts.
}
NOT_FOR_WEBHOOKS: Final = ("only", "ignore", "fingerprint_headers", "keep_headers", "drop_headers")
OUTCOMES: Final = ("success", "rejected", "error", "release", "in_doubt")
SIGNATURE_HEADERS: Final = (
    "stripe-signature", "x-hub-signature-256", "x-shopify-hmac-sha256", "webhook-id", "webhook-timestamp", "webhook-signature",
    "svix-id", "svix-timestamp", "svix-signature", "x-twilio-signature",
)
_FOR_LIMITERS: Final = "no status releases a key. Let a limiter send `Hapax-Outcome: release`, or put its status in outcomes"
_OF_CONNECTION: Final = {"connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"}
_REFUSED_HEADERS: Final[dict[str, tuple[Collection[str], str]]] = {
    "fingerprint_headers": (CREDENTIALS | _OF_CONNECTION, "is a credential or applies to one connection, and cannot be compared"),
    "keep_headers": (
        CREDENTIALS | _OF_CONNECTION | {"content-length", "content-type", "proxy-authenticate", "www-authenticate"},
        "applies to a single client, connection or body, and cannot be added",
    ),
    "drop_headers": ({"content-type", "content-encoding", "grpc-encoding", "grpc-status"}, "is needed to read a replay"),
}


class Rules(TypedDict, total=False):
    """What makes two requests the same, and what a response means."""

    strict: Literal[True] | None
    webhook: Literal["stripe", "github", "shopify", "standard", "svix", "twilio", "adyen"] | None
    secret: str | None
    on_failure: Literal["retry", "in_doubt"] | None
    any_path: bool | None
    keep_body: bool | None
    first_sent_from: str | None
    only: Collection[str] | None
    ignore: Collection[str] | None
    fingerprint_headers: Collection[str] | None
    keep_headers: Collection[str] | None
    drop_headers: Collection[str] | None
    outcomes: Mapping[int, Literal["success", "rejected", "error", "release", "in_doubt"]] | None


def require(condition: object, problem: str) -> None:
    """Raises BadValueError unless the condition holds."""
    if not condition:
        raise BadValueError(problem)


def strings(name: str, given: Any) -> list[str]:
    """An option that is a list of strings."""
    is_list = isinstance(given, Collection) and not isinstance(given, str) and all(isinstance(it, str) for it in given)
    require(is_list, f"{name} must be a list of strings, not {given!r}")
    return sorted(given) if isinstance(given, (set, frozenset)) else list(given)  # The same order in every process.


def check_rules(given: Mapping[str, Any]) -> dict[str, Any]:
    """The member `route` of the calls. Raises BadValueError."""
    require(given.get("strict") in (None, True), f"remove strict: {_FOR_LIMITERS}")
    require("shed_within_ms" not in given, f"remove shed_within_ms: {_FOR_LIMITERS}")
    for name in given:
        require(name in Rules.__annotations__, f"there is no option {name!r}")
    rules = {name: value for name, value in given.items() if value is not None}
    rules["strict"] = True  # Nodes of 0.3.0 need it.
    for name in rules.keys() & {"any_path", "keep_body"}:
        require(isinstance(rules[name], bool), f"{name} must be True or False")
        require(not rules[name] or "webhook" in rules, f"{name} applies only to a webhook")
        if not rules[name]:
            del rules[name]
    for name in rules.keys() & {"only", "ignore"}:
        rules[name] = strings(name, rules[name])
        require(all(it.startswith("/") for it in rules[name]), f"{name} must be a list of JSON pointers (/amount, /source/id)")
    require(not (rules.get("only") and rules.get("ignore")), "ignore must not be combined with only")
    for name in rules.keys() & _REFUSED_HEADERS:
        rules[name] = _headers(name, rules[name])
    for header in rules.get("drop_headers", ()):
        require(header not in rules.get("keep_headers", ()), f"drop_headers: {header} is also in keep_headers")
    if header := first_sent_header(rules):
        require(header not in rules.get("fingerprint_headers", ()), f"first_sent_from: {header} is also in fingerprint_headers")
    if "outcomes" in rules:
        rules["outcomes"] = _outcomes(rules["outcomes"])
    if rules.keys() & {"webhook", "on_failure", "secret"}:
        require(rules.get("webhook") in WEBHOOK_KEYS, f"webhook must be one of {', '.join(WEBHOOK_KEYS)}")
        require(rules.setdefault("on_failure", "in_doubt") in ("retry", "in_doubt"), 'on_failure must be "retry" or "in_doubt"')
        is_secret = "secret" not in rules or (isinstance(rules["secret"], str) and rules["secret"].strip())
        require(is_secret, "secret must be the text that the sender signs with, and not empty")
        for name in NOT_FOR_WEBHOOKS:
            require(not rules.get(name), f"{name} must not be combined with webhook")
        for status, outcome in rules.get("outcomes", {}).items():  # The sender would never get a success.
            is_allowed = status.startswith("2") or outcome in ("release", "in_doubt")
            require(is_allowed, f'outcomes: a webhook may give {status} only "release" or "in_doubt"')
    return rules


def first_sent_header(rules: Mapping[str, Any]) -> str | None:
    """The header that `first_sent_from` names, if any. Raises BadValueError."""
    source = rules.get("first_sent_from", "key")
    if source in ("key", "header"):
        return "idempotency-first-sent" if source == "header" else None
    require(isinstance(source, str) and source.startswith("header:"), "first_sent_from must be key, header or header:NAME")
    return _headers("first_sent_from", [source.removeprefix("header:")], like="fingerprint_headers")[0]


def _headers(option: str, given: Any, like: str | None = None) -> list[str]:
    names = [name.lower() for name in strings(option, given)]
    refused, why = _REFUSED_HEADERS[like or option]
    for name in names:
        require(HEADER_NAME.fullmatch(name), f"{option}: {name!r} is not a header name")
        require(name.replace("_", "-") not in refused, f"{option}: {name} {why}")
    return names


def _outcomes(given: Any) -> dict[str, str]:
    require(isinstance(given, Mapping), f'outcomes must be a dict such as {{404: "in_doubt"}}, not {given!r}')
    outcomes = {str(int(status) if isinstance(status, int) else status): outcome for status, outcome in given.items()}
    for status, outcome in outcomes.items():
        require(re.fullmatch("[2-9][0-9][0-9]", status), f"outcomes: {status} is not a status from 200 to 999")
        require(outcome in OUTCOMES, f"outcomes: {outcome!r} is not one of {', '.join(OUTCOMES)}")
    return outcomes
