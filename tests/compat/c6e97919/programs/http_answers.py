"""A caller of the HTTP API (HAPAX_NODES), the monitor port (MONITOR) and the gateway (GATEWAY) of release 0.3.0.

Prints the status, headers and body of each answer as one JSON object."""

import http.client
import json
import os
import uuid

answers = {}


def ask(name, variable, path, body=None, **headers):
    connection = http.client.HTTPConnection(os.environ[variable].removeprefix("http://"), timeout=60)
    headers = {"Content-Type": "application/json"} | {key.replace("_", "-"): value for key, value in headers.items()}
    data = body if body is None or isinstance(body, bytes) else json.dumps(body)
    connection.request("GET" if body is None else "POST", path, data, headers)
    answer = connection.getresponse()
    text, kind = answer.read(), (answer.getheader("Content-Type") or "").split(";")[0]
    names = {key.lower(): True for key, _ in answer.getheaders() if key.lower() not in ("date", "content-length", "connection", "transfer-encoding")}
    answers[name] = {"status": answer.status, "type": kind, "headers": names, "body": json.loads(text) if "json" in kind else None}
    connection.close()
    return answers[name]["body"]


def call(name, verb, key, **members):
    return ask(name, "HAPAX_NODES", "/v1/" + verb, {"tenant": "web", "operation": "payments.charge"} | ({"key": key} if key else {}) | members)


request, nonce = {"request": {"amount": 1}, "fields": {"amount": "/amount"}}, str(uuid.uuid4())
token = call("granted", "claim", "a", **request, nonce=nonce, lease_ms=600000, wait_ms=0, label="first")["token"]
call("in-flight", "claim", "a", **request)
call("renewed", "renew", "a", token=token, seq=1, mark=True, checkpoint={"step": 1})
call("state-claimed", "get", "a")
call("completed", "complete", "a", token=token, result={"receipt": 7}, retention_ms=600000)
call("already-completed", "complete", "a", token=token, result={"receipt": 7})
call("conflict", "complete", "a", token=token, result=8)
call("replayed", "claim", "a", **request)
call("mismatch", "claim", "a", **request | {"request": {"amount": 2}})
call("state-completed", "get", "a", stale=False)
ask("page", "HAPAX_NODES", "/v1/records?tenant=web&operation=payments.charge&state=completed&limit=10")
call("forgotten", "forget", "a", token=token, mode="erase", reason="erasure")
call("spent", "claim", "a", **request)
call("too-old", "claim", "old", **request, first_sent_ms=1000)
token = call("granted-b", "claim", "b", request=1, nonce=nonce)["token"]
call("not-in-doubt", "resolve", "b", token=token, verdict="release", reason="early")
call("released", "release", "b", token=token, reason="busy")
call("ended", "claim", "b", request=1, nonce=nonce)
second = call("granted-again", "claim", "b", request=1)["token"]
call("fenced", "renew", "b", token=token, seq=0)
call("released-unknown", "release", "b", token=second, unknown=True)
call("in-doubt", "claim", "b", request=1)
call("resolved", "resolve", "b", token=second, verdict="complete", outcome="rejected", result="/w==", result_encoding="base64", reason="seen")
call("replayed-rejected", "claim", "b", request=1)
call("ignored", "complete", "b", token="0", result=1)
call("invalid", "claim", "c", request=1, colour="red")
token = call("granted-c", "claim", "c", fingerprint="00" * 32)["token"]
call("too-large", "complete", "c", token=token, result="x" * 300000)
call("completed-omitted", "complete", "c", token=token, result_omitted={"length": 300000, "sha256": "07" * 32})
call("replayed-omitted", "claim", "c", fingerprint="00" * 32)
ask("batch", "HAPAX_NODES", "/v1/batch", {"calls": [{"verb": "claim", "operation": "batched", "key": "d", "request": 1}]})
ask("status", "HAPAX_NODES", "/v1/status")
ask("problem-page", "HAPAX_NODES", "/hapax/problems/mismatch")
ask("no-such-path", "HAPAX_NODES", "/v1/none")
ask("openapi", "HAPAX_NODES", "/openapi.json")
answers["openapi"]["body"] = {path: dict.fromkeys(methods, True) for path, methods in answers["openapi"]["body"]["paths"].items()}
for path in ("healthz", "readyz"):
    ask("api-" + path, "HAPAX_NODES", "/" + path)
    ask("monitor-" + path, "MONITOR", "/" + path)

ask("gateway-first", "GATEWAY", "/charges", {"amount": 1}, Idempotency_Key="a")
ask("gateway-replayed", "GATEWAY", "/charges", {"amount": 1}, Idempotency_Key="a")
ask("gateway-mismatch", "GATEWAY", "/charges", {"amount": 2}, Idempotency_Key="a")
ask("gateway-no-key", "GATEWAY", "/charges", {"amount": 1})
ask("gateway-bad-key", "GATEWAY", "/charges", {"amount": 1}, Idempotency_Key="k" * 300)
for name in ("first", "retry"):
    ask("gateway-504-" + name, "GATEWAY", "/charges?status=504", {}, Idempotency_Key="b")
    ask("gateway-429-" + name, "GATEWAY", "/charges?status=429", {}, Idempotency_Key="c")
    ask("gateway-402-" + name, "GATEWAY", "/charges?status=402", {}, Idempotency_Key="d")
    ask("gateway-large-" + name, "GATEWAY", "/charges?padding=300000", {}, Idempotency_Key="e")


def request(key: str | None, target: str = "/charges") -> object:
    headers = [["Content-Type", "application/json"]] + ([["Idempotency-Key", key]] if key else [])
    return {"method": "POST", "host": "shop.example", "target": target, "headers": headers, "body": "e30="}


token = call("revision-granted", "claim", "e", request=1, revision="7", lease_ms=600000)["token"]
call("revision-in-flight", "claim", "e", request=1, revision=8)
call("revision-completed", "complete", "e", token=token, result=1)
call("revision-superseded", "claim", "e", request=1, revision="6")
call("revision-conflict", "claim", "e", request=1, revision="9", expect="8")
call("revision-missing", "claim", "e", request=1)
token = call("revision-next", "claim", "e", request=1, revision="8", expect="7", lease_ms=600000)["token"]
call("revision-unknown", "release", "e", token=token, unknown=True)
call("revision-in-doubt", "claim", "e", request=1, revision="9")
call("revision-state", "get", "e")
ask("revision-page", "HAPAX_NODES", "/v1/records?tenant=web&operation=payments.charge&state=in_doubt")
call("first-sent", "claim", "older", request=1, first_sent="2010-01-01T00:00:00Z")
now_ms = answers["revision-granted"]["body"]["witness"]["time_ms"]
call("marked", "claim", "m", request=1, nonce=str(uuid.uuid4()), mark=True, not_after_ms=now_ms + 60000, lease_ms=600000)
call("too-late", "claim", "n", request=1, nonce=str(uuid.uuid4()), mark=True, not_after_ms=now_ms - 1)

response = {"status": 201, "headers": [["Content-Type", "application/json"]], "body": "e30="}
for key, status in (("paid", 201), ("busy", 429), ("lost", 504)):
    grant = call(f"http-{key}-granted", "http/claim", None, http=request(key), lease_ms=600000, route={"strict": True})
    call(f"http-{key}-in-flight", "http/claim", None, http=request(key))
    ending = response | {"status": status, "elapsed_ms": 1}
    call(f"http-{key}-end", "http/end", key, token=grant["token"], context=grant["context"], http=ending, route={"strict": True})
    call(f"http-{key}-retry", "http/claim", None, http=request(key))
call("http-resolved", "http/resolve", "lost", token=grant["token"], reason="seen", http=response)
call("http-mismatch", "http/claim", None, http=request("paid", "/refunds"))
call("http-no-key", "http/claim", None, http=request(None))
call("http-without-key", "http/claim", None, http=request(None), route={"required": False})
ask("monitor-state", "MONITOR", "/state.json")
print(json.dumps(answers))
