"""Takes the steps of one case of `http-cases.json`; README.md has their members."""

import contextlib
import hashlib
import http.client
import json
import socket
import time
import uuid
from dataclasses import dataclass
from typing import Any

from .cluster import Cluster
from .json_http import BROKEN, RESPONSE_TIMEOUT_S, connect
from .languages import SDK
from .script import Json, Scene, Script, bytes_of, lines_of
from .signatures import FORGERS_SECRET, signed

TABLE = json.loads((SDK / "http-cases.json").read_text())
TENANT = "cases"
DAY_MS = 86_400_000
REQUEST_HEADERS = {"host": "shop.example", "x-caller": "m-1", "content-type": "application/json"}


@dataclass(frozen=True)
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def header(self, name: str) -> str | None:
        return ", ".join(self.headers.get_all(name) or ()) or None

    def __str__(self) -> str:
        return f"{self.status} {self.headers.items()} {self.body[:400]!r}"


def variants(case: Json) -> list[Json]:
    """The case once for each value of its `each`."""
    if "each" not in case:
        return [case]
    return [{**json.loads(json.dumps(case).replace('"$each"', json.dumps(it))), "name": f"{case['name']} ({it!s:.60})"}
            for it in case["each"]]


def route_of(case: Json) -> Json:
    path = case.get("path", "/charges").partition("?")[0]
    route: Json = TABLE["routes"].get(path) or TABLE["routes"].get(path.rpartition("/")[0] + "/{id}", {})
    return route


class Run:
    """One case with a key of its own. Raises AssertionError."""

    def __init__(self, case: Json, cluster: Cluster, script: Script) -> None:
        # Digits, so that it can be a number in JSON.
        self._key, self._cluster, self._script = str(uuid.uuid4().int % (9 * 10**19) + 10**19), cluster, script
        now_ms = time.time_ns() // 10**6
        uuid7 = uuid.UUID(f"{now_ms:012x}7{uuid.uuid4().hex[13:]}")
        text = json.dumps(case).replace("$key", self._key).replace("$now", str(now_ms)).replace("$uuid7", str(uuid7))
        self._case = json.loads(text)
        self._stored: Json = {}
        self._scenes: list[tuple[Json, Scene]] = []

    def take(self, port: int, which: slice = slice(None)) -> None:
        try:
            for step in self._case["steps"][which]:
                self._step(port, step)
        except (AssertionError, ValueError, *BROKEN) as error:
            raise AssertionError(f"at {json.dumps(step):.200}: {error!r:.900}") from error
        # Again at the end: a handler may have been started after its refusal was sent.
        for step, scene in self._scenes:
            self._check_calls(step, scene)

    def _call(self, verb: str, **members: object) -> Any:
        route = route_of(self._case)
        address = {"tenant": TENANT if "caller" in route else f"{TENANT}/m-1", "operation": route.get("operation", "http")}
        return self._cluster.call(verb, **{**address, "key": self._key, **self._case.get("address", {})}, **members)

    def _step(self, port: int, step: Json) -> None:
        if "call" in step:
            answer = self._call(step["call"], token=self._call("get")["token"], **step.get("members", {}))
            assert "definite" not in answer, answer
            return
        with contextlib.ExitStack() as stack:
            scene, connection = self._send(stack, port, step)
            duplicates = []
            if scene.held == "handle":
                assert scene.arrived.wait(RESPONSE_TIMEOUT_S), "the handler did not run"
                if step.get("hang_up"):
                    connection.close()
                duplicates = [self._send(stack, port, {}) for _ in range(step.get("duplicates", 0))]
                for inner in step.get("meanwhile", []):
                    self._step(port, inner)
                scene.go_on.set()
            if not step.get("hang_up"):
                self._receive(step, scene, connection)
            for duplicate in duplicates:
                self._receive({"gets": "replay"}, *duplicate)

    def _scene(self, step: Json) -> Scene:
        instructions: Json = {part: step[part] for part in ("handle", "more", "recover") if part in step}
        for part in ("recover", "handle"):
            given = step.get(part, {})
            if part in step and "raise" not in given and (given or part == "handle"):
                headers = {"content-type": "application/octet-stream", **given.get("headers", {})}
                self._stored = instructions[part] = {"status": 201, "body": uuid.uuid4().hex, **given, "headers": headers}
        is_held = step.keys() & {"meanwhile", "duplicates", "hang_up"}
        return Scene(instructions, "handle" if is_held else "more" if step.get("streams") else None)

    def _message(self, name: str, step: Json) -> tuple[Json, bytes]:
        """The headers and the body of a step's request."""
        route = route_of(self._case)
        request = {**self._case, **step}
        key = {} if route.keys() & {"key_from", "webhook"} else {"idempotency-key": self._key}
        headers = {**REQUEST_HEADERS, "x-step": name, **key, **self._case.get("headers", {}), **step.get("headers", {})}
        body = bytes_of(request.get("body", '{"amount": 1234}'))
        if "signature" not in step:
            return headers, body

        secret = route["secret"] if step["signature"] == "good" else FORGERS_SECRET
        return signed(route["webhook"], secret, request["path"], headers, body)

    def _send(self, stack: contextlib.ExitStack, port: int, step: Json) -> tuple[Scene, http.client.HTTPConnection]:
        name, scene, request = uuid.uuid4().hex, self._scene(step), {**self._case, **step}
        headers, body = self._message(name, step)
        self._script.scenes[name] = scene
        self._scenes.append(({**step, "sha256": hashlib.sha256(body).hexdigest()}, scene))
        stack.callback(scene.go_on.set)
        headers["content-length"] = str(len(body) + step.get("missing_bytes", 0))
        if step.get("chunked"):
            del headers["content-length"]
            headers["transfer-encoding"], body = "chunked", b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)
        connection = stack.enter_context(contextlib.closing(connect(port)))
        connection.putrequest(request.get("method", "POST"), request.get("path", "/charges"), True, True)
        for line in lines_of(headers):
            connection.putheader(*line)
        connection.endheaders(body)
        if "missing_bytes" in step:
            connection.sock.shutdown(socket.SHUT_WR)
        return scene, connection

    def _receive(self, step: Json, scene: Scene, connection: http.client.HTTPConnection) -> None:
        gets = step.get("gets", "own")
        try:
            head = connection.getresponse()
            record = self._call("get") if "record" in step else {}
            scene.go_on.set()
            response = Response(head.status, head.headers, head.read())
        except BROKEN as error:
            if gets not in ("failure", "anything") or isinstance(error, TimeoutError):
                raise
            return
        self._check_response(gets, scene, response)
        for name, value in {"hapax-outcome": None, **step.get("gets_headers", {})}.items():
            assert response.header(name) == value, f"{name} is not {value} in {response}"
        if "retry_after" in step:
            least, most = step["retry_after"]
            assert least <= int(response.header("retry-after") or 0) <= most, f"retry-after is not {least} to {most} in {response}"
        assert record.items() >= step.get("record", {}).items(), f"at the first byte the record was {record}"
        if "kept_days" in step:
            assert record["until_ms"] - record["since_ms"] == step["kept_days"] * DAY_MS, record
        if record.get("state") == "completed" and "handle" in step:
            [seen] = scene.seen["handle"]
            assert (seen["token"], seen["accept_encoding"]) == (record["token"], None), f"the handler saw {seen}"

    def _check_response(self, gets: str | Json, scene: Scene, response: Response) -> None:
        problem = f"expected {gets}, got {response}"
        if gets == "anything":
            return
        if isinstance(gets, dict) and "formatted" in gets:
            assert (response.status, _media_type(response)) == (gets["status"], "application/json"), problem
            assert json.loads(response.body) == {"code": gets["formatted"]}, problem
        elif isinstance(gets, dict):
            assert (response.status, _media_type(response)) == (gets["status"], "application/problem+json"), problem
            document = json.loads(response.body)
            assert document.items() >= gets.items() and document["error"]["code"] == gets["reply"], problem
        elif gets == "failure":
            assert response.status >= 400, problem
        elif gets in TABLE["refusals"]:
            self._check_response(TABLE["refusals"][gets]["body"], scene, response)
            assert response.header("retry-after") == TABLE["refusals"][gets]["headers"].get("retry-after"), problem
        else:
            expected = {"own": scene.instructions.get("handle", {}), "replay": self._stored,
                        "status": {**self._stored, "body": ""}, "ok": {"status": 200, "body": ""}}[gets]
            body = bytes_of(expected["body"])
            if "more" in scene.instructions:
                body += bytes_of(scene.instructions["more"]["body"])
                self._stored = {**expected, "body": body.decode()}
            assert (response.status, response.body) == (expected["status"], body), problem
            assert response.header("idempotent-replayed") == (None if gets == "own" else "true"), problem
            assert not body or _media_type(response) == expected["headers"]["content-type"], problem

    @staticmethod
    def _check_calls(step: Json, scene: Scene) -> None:
        for part in ("handle", "recover"):
            bodies = [seen["body_sha256"] for seen in scene.seen[part]]
            assert bodies == [step["sha256"]] * (part in step), f"in {step!s:.300}, `{part}` was called with the bodies {bodies}"


def _media_type(response: Response) -> str:
    return (response.header("content-type") or "").split(";")[0]
