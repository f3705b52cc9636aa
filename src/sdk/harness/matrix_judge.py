"""The one judge of the matrix. It knows what bank, database and cluster hold, and nothing of frameworks."""

from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Evidence:
    """An order after its retry."""

    charges: int
    rows: int
    #: The status that the application gave its failure, if it chose one.
    chosen_status: int | None
    retry_ran: bool
    retry_status: int
    retry_body: Any
    is_listed_in_doubt: bool


def verdict(order: Evidence) -> str:
    """How the order ended. Raises AssertionError if money was lost or repeated."""
    assert order.charges <= 1, f"it was charged {order.charges} times"
    reply = order.retry_body.get("reply") if isinstance(order.retry_body, dict) else None

    is_gone_success = (order.retry_status, reply) == (410, "replayed") and order.retry_body["outcome"] == "success"
    if order.retry_status // 100 == 2 or is_gone_success:
        assert (order.charges, order.rows) == (1, 1), f"its retry got a success, with {order.charges} charges and {order.rows} rows"
        return "ran on its retry" if order.retry_ran else "replayed"

    if (order.retry_status, reply) == (409, "in_doubt"):
        assert order.is_listed_in_doubt, "its retry got in_doubt, but it is not listed"
        return "in doubt"

    is_own_refusal = order.retry_status == order.chosen_status and reply is None and not order.retry_ran
    assert is_own_refusal, f"its retry got {order.retry_status} {order.retry_body}"
    return "refused"
