"""Calls of the HTTP API, and work that runs once.

A call is sent with the same body until a node answers it, which does no second harm. A fork opens its own connections."""

import base64
import hashlib
import http.client
import json
import os
import random
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any, cast
from urllib.parse import urlencode, urlsplit

from ._run import BYTES, Executed, Run, T, now, to_json, unpack
from ._security import check, context, headers
from .errors import (Answer, HapaxError, InDoubt, InFlight, LostLease, Mismatch, NothingHappened, Reject, Rejected, Spent,
                     TryAgain, Unavailable, Unrecorded)

_KINDS = {"in_flight": InFlight, "in_doubt": InDoubt, "mismatch": Mismatch, "spent": Spent, "too_old": Spent,
          "fenced": LostLease, "ended": Unavailable}
_BODY_BYTES = 1 << 20
_SPEAKS_TLS = "it speaks TLS: use https in HAPAX_NODES, and set HAPAX_SECURITY_DIR"
_IDLE_S, _IDLE_MAX = 60.0, 32  # Nodes close a connection after 75 s without a request.
_CONNECT_S, _ANSWER_S = 2.0, 5.0  # After these, another node is asked.
_HOLD_MS = 5_000  # A node holds a claim no longer, so that one which has died is noticed.


class Client:
    """Runs work once per key. Threads can share it, and so can forked children."""

    def __init__(self, nodes: str | list[str] | None = None, *, tenant: str | None = None, timeout: float = 10.0,
                 security: str | None = None, open: bool = False) -> None:
        """`nodes`: addresses, a list or joined by commas; else those in HAPAX_NODES; else http://127.0.0.1:7431.
        `tenant`: whose keys; else that in HAPAX_TENANT; else "default".
        `timeout`: seconds for one call, beside what it waits for another caller. `security`: for https, the directory with
        this client's certificate or token; else that in HAPAX_SECURITY_DIR. `open`: talk to other machines without."""
        self._security = security or os.environ.get("HAPAX_SECURITY_DIR")
        self._idle: dict[Any, list[Any]] = {}
        nodes = nodes or os.environ.get("HAPAX_NODES") or "http://127.0.0.1:7431"
        self._nodes = [urlsplit(node.rstrip("/")) for node in (nodes.split(",") if isinstance(nodes, str) else nodes)]
        if not all(node.scheme in ("http", "https") and node.hostname for node in self._nodes):
            raise ValueError(f"not addresses such as http://127.0.0.1:7431: {nodes!r}")
        for node in self._nodes:
            check(node, self._security, open)
        self._tenant = tenant or os.environ.get("HAPAX_TENANT") or "default"
        self._timeout, self._turn, self._kind = timeout, 0, Run

    def close(self) -> None:
        """Closes the connections that are not in use."""
        while self._idle:
            for _, connection in self._idle.popitem()[1]:
                connection.close()

    __del__ = close

    def execute(self, operation: str, key: str | bytes, request: Any, work: Callable[[Run], T], *, wait_ms: int = 30_000,
                mark: bool = True, rejected: tuple[type[Exception], ...] = (), retention_ms: int | None = None,
                **claim: Any) -> Executed[T]:
        """Runs `work`, or returns what it returned before. `request` is a JSON value or bytes: another one with the same key
        is a Mismatch. Exceptions in `rejected` are final; others leave the record in doubt, or before the mark release it.
        `claim` holds more members of the HTTP API's claim, such as `lease_ms`, `fields` and `label`."""
        run = self._acquire({"operation": operation, "key": key, "request": request, **claim}, now() + wait_ms / 1000, mark)
        if isinstance(run, Executed):
            return run
        try:
            value = work(run)
        except (Reject, *rejected) as error:  # type: ignore[misc]
            why = {"error": type(error).__name__, "message": str(error)}
            done = run._complete("rejected", [*error.args, None][0] if isinstance(error, Reject) else why, retention_ms)
            raise Rejected({**done.answer, "reply": "rejected"}, done.value) from error
        except NothingHappened as error:
            run._release(str(error), nothing_happened=True)
            raise TryAgain({"reply": "try_again", "detail": str(error)}) from error
        except BaseException as error:
            run._release("the work failed")
            if isinstance(error, HapaxError):  # That of another call must not pass for the end of this one.
                raise Unrecorded({"reply": "unrecorded", "detail": f"the work raised {error!r:.500}"}) from error
            raise
        else:
            return cast(Executed[T], run._complete("success", value, retention_ms))
        finally:
            run._over.set()

    def call(self, verb: str, operation: str, key: str | bytes, *, timeout: float = 0, **members: Any) -> Answer:
        """`claim`, `renew`, `complete`, `release`, `resolve`, `forget` or `get`, with the members of the HTTP API; `key`,
        `request`, `result` and `checkpoint` may be bytes. Raises HapaxError for every answer that means: stop."""
        body = {"tenant": self._tenant, "operation": operation, "key": key, **members}
        if verb == "claim":
            body.setdefault("nonce", str(uuid.uuid4()))
        if isinstance(body.get("request"), BYTES):
            body["fingerprint"] = hashlib.sha256(body.pop("request")).hexdigest()
        for name in ("key", "result", "checkpoint"):
            if isinstance(value := body.get(name), BYTES):
                body[name], body[name + "_encoding"] = base64.b64encode(value).decode(), "base64"
        return self._ask(f"/v1/{verb}", to_json(body), timeout or self._timeout, min(body.get("wait_ms") or 0, 60_000) / 1000)

    def records(self, **query: Any) -> Iterator[Answer]:
        """All records, or those of an `operation` or in a `state` such as `in_doubt`. A `key` is a string, or bytes."""
        query, page = {"tenant": self._tenant, **query}, Answer(next_page="")
        while "next_page" in page:
            page = self._ask("/v1/records?" + urlencode(query), b"", self._timeout)
            for row in page["rows"]:
                yield {**row, "key": base64.b64decode(row["key"]) if row["key_encoding"] == "base64" else row["key"]}
            query["page"] = page.get("next_page")

    def _acquire(self, claim: Answer, until: float, mark: bool) -> Any:
        while True:
            left_ms, sent, claim["nonce"] = max(int((until - now()) * 1000), 0), now(), str(uuid.uuid4())
            try:
                answer = self.call("claim", **claim, wait_ms=min(left_ms, _HOLD_MS))
            except InFlight:
                if left_ms > _HOLD_MS:
                    continue
                raise
            if answer["reply"] == "replayed":
                return _replayed(answer)
            run = self._kind(self, claim, answer, sent)
            try:
                run._begin(mark)
                return run
            except BaseException as error:
                run._release("the work did not begin", nothing_happened=True)
                if not isinstance(error, LostLease) or left_ms == 0:
                    raise

    def _ask(self, path: str, body: bytes, timeout: float, hold: float = 0.0) -> Answer:
        if len(body) > _BODY_BYTES:
            raise HapaxError({"reply": "too_large", "definite": True, "detail": "the request is over 1 MiB"})
        until, pause, why = now() + timeout + hold, 0.0, "there was no time"
        while (left := until - now()) > 0:
            try:
                node = self._nodes[self._turn % len(self._nodes)]
                status, data = self._exchange(node, path, body, min(left, hold + _ANSWER_S))
                answer = json.loads(data) if data.startswith(b"{") else {}
                if "reply" not in answer:
                    raise ValueError(f"status {status}, and not from a node")
                if status < 400 or answer["reply"] == "replayed":  # A refusal is replayed with a status that says: stop.
                    return answer
                if status not in (503, 504):
                    raise _KINDS.get(answer["reply"], HapaxError)(answer)
                why = f"{node.netloc}: {answer.get('detail')}"
            except (OSError, ValueError, http.client.HTTPException) as error:
                is_tls = str(error).startswith("\x15\x03")  # A TLS alert in place of a status line.
                why = f"{node.netloc}: {_SPEAKS_TLS if is_tls else str(error) or type(error).__name__}"
            self._turn += 1
            # What failed first may have been a connection that the node had closed: no pause then.
            time.sleep(min(pause * random.uniform(0.5, 1.0), max(until - now(), 0.0)))
            pause = min(pause * 2 or 0.05, 1.0)
        raise Unavailable({"reply": "unavailable", "detail": f"no node answered in time: {why}"})

    def _exchange(self, node: Any, path: str, body: bytes, within: float) -> tuple[int, bytes]:
        until, idle = now() + within, self._idle.setdefault((os.getpid(), node), [])
        try:
            used, connection = idle.pop()
        except IndexError:
            used, connection = -_IDLE_S, http.client.HTTPConnection(node.hostname, node.port)
            if node.scheme == "https":
                connection = http.client.HTTPSConnection(node.hostname, node.port, context=context(self._security))
        try:
            if now() - used >= _IDLE_S:
                connection.close()
                connection.timeout = min(within, _CONNECT_S)
                connection.connect()
            connection.sock.settimeout(max(until - now(), 0.001))
            connection.request("POST" if body else "GET", node.path + path, body,
                               {"Content-Type": "application/json", **headers(self._security)})
            response = connection.getresponse()
            answer = response.status, response.read()
        except BaseException:
            connection.close()
            idle.clear()  # The node may have closed them all, as when it restarts.
            raise
        if connection.sock is not None and len(idle) < _IDLE_MAX:
            idle.append((now(), connection))
        return answer


def _replayed(answer: Answer) -> Executed[Any]:
    if "result_omitted" in answer:
        raise Spent({**answer, "reply": "spent", "detail": "it ran, and its result was not kept"})
    value = unpack(answer, "result", "json" in (answer["metadata"]["content_type"] or ""))
    if answer["outcome"] != "success":
        raise Rejected({**answer, "reply": answer["outcome"]}, value)
    return Executed(value, True, answer)
