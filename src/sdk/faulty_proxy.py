"""A proxy before a node that loses messages on order, for the cases of every SDK.

An SDK is given `http://127.0.0.1:PORT/ID/FAULTS` as the address of its node. FAULTS says what becomes of the first, second, …
request of a verb, as in `claim:lose_request,lose_answer;renew:pass,503*`; the last one counts for all that follow if it ends
with `*`, else they pass. After a fault the same verb must come again with the same body: otherwise the proxy answers 400.

`overtaken` passes a renewal with `seq` 1 on when another one was answered, or after a second without one. `refused` gives
the node's answer with status 409. `plain` passes a claim on without `mark`, so that the first renewal is the mark. `redated` lets a
verdict find its doubt dated later than it says. `doubled` sends the last answer to this verb and key once more, and every
later answer on that connection is one behind.
"""

import http.client
import json
import socket
import threading
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def problem(reply: str, definite: bool) -> bytes:
    return json.dumps({"reply": reply, "definite": definite, "detail": "made by the test"}).encode()


SHADOW = {"reply": "granted", "token": "0", "attempt": 0, "lease_left_ms": 0, "prior_mark": False,
          "step_key": "00000000-0000-4000-8000-000000000001", "shadow_of": {"reply": "superseded", "current": "7"}}

#: Status and body of answers that no node gave; with True, the node gets the request all the same.
ANSWERS = {
    "503": (503, problem("unavailable", True), False),
    "504": (504, problem("deadline", False), True),
    "conflict": (409, problem("conflict", True), False),
    "unmarked": (200, b'{"reply":"renewed","deadline_ms":0,"lease_left_ms":30000,"marked":false}', False),
    "unknown_member": (400, problem("invalid", True), False),
    "superseded": (409, problem("superseded", True), False),
    "shadow": (201, json.dumps(SHADOW).encode(), False),
    "page": (502, b"<html>Bad Gateway</html>", True),
}
#: After these, the next request of the verb is another one.
ANSWERED = ("pass", "plain", "stale", "overtaken", "refused", "conflict", "unmarked", "unknown_member", "superseded", "shadow",
            "redated")
CALL_HEADER = "Hapax-Call"


class Proxy(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, node: tuple[str, int]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.node, self.lock = node, threading.Lock()
        self.seen: dict[tuple[str, str], tuple[int, object]] = {}
        self.last: dict[tuple[str, str], tuple[int, bytes, str | None]] = {}
        self.answered: defaultdict[tuple[str, str], threading.Event] = defaultdict(threading.Event)

    def fault(self, case: str, faults: str, verb: str, body: bytes) -> str:
        """What becomes of this request."""
        orders = dict(part.split(":") for part in faults.split(";") if ":" in part).get(verb, "").split(",")
        members = {name: value for name, value in json.loads(body).items() if name != "wait_ms"} if body else None
        with self.lock:
            number, lost = self.seen.get((case, verb), (0, None))
            if lost is not None and lost != members:
                return "changed"
            fault = orders[number] if number < len(orders) else orders[-1] if orders[-1].endswith("*") else "pass"
            fault = fault.rstrip("*") or "pass"
            self.seen[case, verb] = (number + 1, None if fault in ANSWERED else members)
        return fault


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Proxy
    behind: tuple[int, bytes, str | None] | None = None

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        _, case, faults, path = self.path.split("/", 3)
        verb = path.rsplit("/", 1)[-1]
        fault, answered = self.server.fault(case, faults, verb, body), self.server.answered[case, verb]
        if fault == "overtaken" and json.loads(body)["seq"] == 1:
            answered.wait(1)
        if fault == "plain":
            body = json.dumps({name: value for name, value in json.loads(body).items() if name != "mark"}).encode()
        if fault == "redated" and "since_ms" not in json.loads(body):
            fault = "pass"
        if fault == "redated":
            body = json.dumps(json.loads(body) | {"since_ms": json.loads(body)["since_ms"] - 1}).encode()
        if fault == "hang":
            self.rfile.read(1)  # Until the client has had enough.
        if fault in ("hang", "lose_request"):
            return self.cut()
        status, answer, reaches_node = ANSWERS.get(fault, (400, problem("the body has changed", True), fault != "changed"))
        call = None
        if reaches_node:
            connection = http.client.HTTPConnection(*self.server.node)
            passed = {name: self.headers[name] for name in ("Content-Type", CALL_HEADER) if name in self.headers}
            connection.request("POST", "/" + path, body, passed)
            response = connection.getresponse()
            given, call = (response.status, response.read()), response.getheader(CALL_HEADER)
            connection.close()
            if fault not in ANSWERS:
                status, answer = (409 if fault == "refused" else given[0]), given[1]
        if fault == "lose_answer":
            return self.cut()
        subject, own = (verb, str(json.loads(body or b"{}").get("key"))), (status, answer, call)
        if earlier := self.server.last[subject] if fault == "doubled" else self.behind:
            (status, answer, call), self.behind = earlier, own
        self.server.last[subject] = own
        self.send_response(status)
        if call:
            self.send_header(CALL_HEADER, call)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer[: len(answer) // 2] if fault == "half" else answer)
        answered.set()
        if fault in ("half", "stale"):
            self.cut()  # Without a word: the client believes that the connection stays open.

    def cut(self) -> None:
        self.close_connection = True
        self.connection.shutdown(socket.SHUT_RDWR)

    def log_message(self, *_: object) -> None:
        """Says nothing."""
