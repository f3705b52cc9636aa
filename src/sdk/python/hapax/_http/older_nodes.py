"""Calls that a node of 0.2.0 refuses for their new members. Such a node must not judge laxly in silence."""

from collections.abc import Callable
from typing import Final

from .._warnings import warn_once
from ..errors import Answer, HapaxError
from .raised import RELEASING

_NEW_RULES: Final = ("strict", "any_path", "keep_body")
_NEW_FIELDS: Final = (*(f"route.{name}" for name in _NEW_RULES), "http.body_sha256", "http.parameters", "http.begun")
_NEW_SENDERS: Final = ("adyen", "twilio", "svix")
_RELEASING_AT_TIMES: Final = RELEASING | {307, 308, 503}


def needs_newer_node(answer: Answer, rules: Answer) -> bool:
    """Whether the answer refuses a member that the node does not know. If so, logs that."""
    field = answer.get("field")
    is_new = (
        field in _NEW_FIELDS
        or (field == "route.key_from" and isinstance(rules.get("key_from"), list))
        or (field == "route.webhook" and rules.get("webhook") in _NEW_SENDERS)
    )
    if answer["reply"] != "invalid" or not is_new:
        return False
    warn_once(f"`{field}` needs nodes of 0.3.0: upgrade them")
    return True


def send_response(call: Callable[..., Answer], rules: Answer, http: Answer, is_end: bool) -> Answer:
    """Makes the call `end` or `resolve`, if need be again in the terms of an older node. Logs the node's warnings."""
    try:
        answer = call(route=rules, http=http)
    except HapaxError as error:
        if not needs_newer_node(error.answer, rules):
            raise
        older = _older_rules(rules)
        status = http["status"]
        may_release = status >= 300 if "webhook" in rules else status in _RELEASING_AT_TIMES
        if is_end and ((rules.get("strict") and status >= 400) or (http.get("begun") and may_release)):
            older["outcomes"] = {str(status): "in_doubt", **rules.get("outcomes", {})}
        answer = call(route=older, http={name: it for name, it in http.items() if name != "begun"})

    for text in answer.get("warnings", ()):
        warn_once(text)
    return answer


def _older_rules(rules: Answer) -> Answer:
    """The key is known by now, and the responses to all senders are judged alike."""
    older = {name: it for name, it in rules.items() if name not in (*_NEW_RULES, "key_from")}
    if older.get("webhook") in _NEW_SENDERS:
        older["webhook"] = "standard"
    return older
