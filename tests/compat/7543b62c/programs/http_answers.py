"""A caller of what release 7543b62c added to the HTTP API (HAPAX_NODES) and the monitor port (MONITOR).

Prints the status, type and body of each answer as one JSON object."""

import http.client
import json
import os
import uuid
from typing import Any

answers: dict[str, Any] = {}


def ask(name: str, variable: str, path: str, body: object = None) -> Any:
    connection = http.client.HTTPConnection(os.environ[variable].removeprefix("http://"), timeout=60)
    connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
    answer = connection.getresponse()
    answers[name] = {"status": answer.status, "type": answer.headers.get_content_type(), "body": json.load(answer)}
    connection.close()
    return answers[name]["body"]


def call(name: str, verb: str, **members: object) -> Any:
    return ask(name, "HAPAX_NODES", "/v1/" + verb, {"tenant": "web", "operation": "later"} | members)


def request(key: str | None, target: str = "/charges") -> object:
    headers = [["Content-Type", "application/json"]] + ([["Idempotency-Key", key]] if key else [])
    return {"method": "POST", "host": "shop.example", "target": target, "headers": headers, "body": "e30="}


token = call("revision-granted", "claim", key="e", request=1, revision="7", lease_ms=600000)["token"]
call("revision-in-flight", "claim", key="e", request=1, revision=8)
call("revision-completed", "complete", key="e", token=token, result=1)
call("revision-superseded", "claim", key="e", request=1, revision="6")
call("revision-conflict", "claim", key="e", request=1, revision="9", expect="8")
call("revision-missing", "claim", key="e", request=1)
token = call("revision-next", "claim", key="e", request=1, revision="8", expect="7", lease_ms=600000)["token"]
call("revision-unknown", "release", key="e", token=token, unknown=True)
call("revision-in-doubt", "claim", key="e", request=1, revision="9")
call("revision-state", "get", key="e")
ask("revision-page", "HAPAX_NODES", "/v1/records?tenant=web&operation=later&state=in_doubt")
call("first-sent", "claim", key="old", request=1, first_sent="2010-01-01T00:00:00Z")
now_ms = answers["revision-granted"]["body"]["witness"]["time_ms"]
call("marked", "claim", key="m", request=1, nonce=str(uuid.uuid4()), mark=True, not_after_ms=now_ms + 60000, lease_ms=600000)
call("too-late", "claim", key="n", request=1, nonce=str(uuid.uuid4()), mark=True, not_after_ms=now_ms - 1)

response = {"status": 201, "headers": [["Content-Type", "application/json"]], "body": "e30="}
for key, status in (("paid", 201), ("busy", 429), ("lost", 504)):
    grant = call(f"http-{key}-granted", "http/claim", http=request(key), lease_ms=600000)
    call(f"http-{key}-in-flight", "http/claim", http=request(key))
    ending = response | {"status": status, "elapsed_ms": 1}
    call(f"http-{key}-end", "http/end", key=key, token=grant["token"], context=grant["context"], http=ending)
    call(f"http-{key}-retry", "http/claim", http=request(key))
call("http-resolved", "http/resolve", key="lost", token=grant["token"], reason="seen", http=response)
call("http-mismatch", "http/claim", http=request("paid", "/refunds"))
call("http-no-key", "http/claim", http=request(None))
call("http-without-key", "http/claim", http=request(None), route={"required": False})
ask("monitor-state", "MONITOR", "/state.json")
print(json.dumps(answers))
