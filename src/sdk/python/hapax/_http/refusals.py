"""The refusals that a middleware makes without a node. They equal `refusals` in src/sdk/http-cases.json."""

import json
import math
from typing import Any, Final

from .response import Response

_MIB: Final = 1 << 20
_VERDICT_MS: Final = 60_000  # An operator takes longer than a worker.
#: The largest body that a node takes, and the default of `request_bytes`.
BODY_BYTES_MAX: Final = _MIB


def no_key(field: str) -> Response:
    return _problem(400, "invalid", "the request cannot be protected", field=field, detail=f"{field} is missing")


def no_caller() -> Response:
    return _problem(400, "invalid", "the request cannot be protected", field="caller", detail="caller is unknown")


def unstable_caller() -> Response:
    detail = "caller can change between tries: the service must name its client by an id"
    return _problem(400, "invalid", "the request cannot be protected", field="caller", detail=detail)


def unprotectable() -> Response:
    detail = "key is not supported for this kind of request, such as gRPC"
    return _problem(400, "invalid", "the request cannot be protected", field="key", detail=detail)


def unverified() -> Response:
    return _problem(400, "invalid", "the request cannot be protected", field="signature", detail="signature is not valid")


def too_large(limit: int = BODY_BYTES_MAX) -> Response:
    size = f"{limit} bytes" if limit % _MIB else f"{limit // _MIB} MiB"
    return _problem(413, "too_large", f"the request body exceeds {size} and cannot be protected")


def unreadable() -> Response:
    return _problem(400, "invalid", "the request body could not be read completely")


def unavailable() -> Response:
    response = forbidden("unavailable")
    response.headers.append(("retry-after", "1"))
    return response


def of_flow(answer: dict[str, Any]) -> Response:
    """For a request whose flow has raised this. The cause is for the service, not for its clients."""
    if answer["reply"] == "mismatch":
        return _problem(422, "mismatch", "this key was used for a different request")
    if answer["reply"] not in ("in_flight", "in_doubt"):
        return unavailable()
    response = _problem(409, answer["reply"], "the request has begun, and has not ended yet")
    response.headers.append(retry_after(answer.get("retry_after_ms", 0) if answer["reply"] == "in_flight" else _VERDICT_MS))
    return response


def retry_after(ms: float) -> tuple[str, str]:
    return "retry-after", str(max(math.ceil(ms / 1000), 1))


def forbidden(reply: str) -> Response:
    return _problem(503, reply, "the key could not be claimed")


def reformatted(refusal: Response, own: Response) -> Response:
    """The application's own form of a refusal. It keeps the other headers, and never looks like a success."""
    replaced = {"content-type", "content-length", *(name.lower() for name, _ in own.headers)}
    headers = [it for it in refusal.headers if it[0].lower() not in replaced]
    headers += (it for it in own.headers if it[0].lower() != "content-length")
    return Response(own.status if own.status >= 400 else refusal.status, headers, own.body)


def _problem(status: int, reply: str, title: str, **more: str) -> Response:
    error = {
        "type": "api_error" if status >= 500 else "invalid_request_error",
        "code": reply,
        "message": f"{title}: {more['detail']}" if more else title,
    }
    problem = {"type": f"/hapax/problems/{reply}", "title": title, "status": status, "reply": reply, "definite": True}
    return Response(status, {"content-type": "application/problem+json"}, json.dumps({**problem, **more, "error": error}).encode())
