"""A fake of Stripe's API, which advises its clients on retries."""

import json
from collections import Counter
from urllib.parse import parse_qs

from .json_http import QuietHandler

#: By order: the status and the `Stripe-Should-Retry` of its first answers. Any later request is charged.
REFUSALS = {"plain": [], "locked": [(409, "true")], "throttled": [(429, "true")] * 2, "final": [(409, "false")] * 9}


class Service:
    def __init__(self) -> None:
        self.requests: Counter[str] = Counter()
        self.charges: Counter[str] = Counter()

    def handler(self) -> type[QuietHandler]:
        service = self

        class Handler(QuietHandler):
            def do_POST(self) -> None:
                status, headers, body = service.answer(parse_qs(self.read_body().decode())["order"][0])
                self.respond(status, {"content-type": "application/json", **headers}, json.dumps(body).encode())

        return Handler

    def answer(self, order: str) -> tuple[int, dict[str, str], object]:
        self.requests[order] += 1
        for status, advice in REFUSALS.get(order, [])[self.requests[order] - 1:]:
            return status, {"stripe-should-retry": advice}, {"error": {"type": "api_error", "code": order}}
        self.charges[order] += 1
        return 200, {}, {"id": f"ch_{order}", "object": "charge"}
