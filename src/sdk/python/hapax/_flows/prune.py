"""Deletes the rows of transactions whose flows have ended long ago (F13).

A row is reviewed twice. The first review that finds its flow ended cuts it loose, and the second comes a whole memory later."""

import json
import logging
import time
from collections.abc import Callable
from typing import Any

from ..errors import Answer, HapaxError
from .databases import Database, Wait
from .rows import SQL

_log = logging.getLogger("hapax")


def prune(call: Callable[..., Answer], database: Database, wait: Wait) -> int:
    """Returns how many rows it has deleted. `call` is `Client.call`."""
    deleted, began_ms = 0, _now_ms()
    while True:
        with database.transaction(wait) as transaction:
            rows, _ = transaction.execute(SQL["due"], (began_ms,))
        if not rows:
            return deleted

        # The time is read after the record: the flow may have ended just now.
        kept = [(flow if _is_unfinished(call, json.loads(flow)) else None, _now_ms() + keep_ms, key)
                for key, flow, keep_ms in rows if flow]
        with database.transaction(wait) as transaction:
            deleted += sum(transaction.execute(SQL["delete"], (key,))[1] for key, flow, _ in rows if not flow)
            for values in kept:
                transaction.execute(SQL["postpone"], values)


def _now_ms() -> int:
    return int(time.time() * 1000)


def _is_unfinished(call: Callable[..., Answer], flow: dict[str, Any]) -> bool:
    try:
        record = call("get", flow["operation"], flow["key"], key_encoding="base64", tenant=flow["tenant"])
    except HapaxError as error:
        if error.reply not in ("forbidden", "invalid"):
            raise
        # It may be another service's, and must not hold up the rows behind it.
        _log.warning("a row of %s in hapax_steps is kept, since its flow cannot be read: %s", flow["operation"], error)
        return True

    is_own = record.get("revisions", {}).get("last") == flow["revision"]
    is_erased_doubt = record["state"] == "spent" and record["until_ms"] is None
    return is_own and (record["state"] in ("claimed", "open", "in_doubt") or is_erased_doubt)
