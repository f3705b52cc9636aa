"""Sends requests that are hard to fingerprint to the gateway (GATEWAY) and the HTTP API (HAPAX_NODES), once for each key prefix
in the arguments. Prints {prefix: {case: {"reply": "fresh" | "replayed" | refusal, "value": ...}}}."""

import base64
import http.client
import json
import os
import sys
import uuid

JSON, FORM = {"Content-Type": "application/json"}, {"Content-Type": "application/x-www-form-urlencoded"}
# {"amount":1,"sent":1}
GZIP = base64.b64decode("H4sIAAAAAAACA6tWSszNL80rUbIy1FEqTgUzagE3SaIwFQAAAA==")
BODIES = {
    "plain": b'{"currency": "EUR", "amount": 12.50, "sent": 1}',
    "long-fraction": b'{"amount":1.000000000000000001,"sent":1}',
    "exponent": b'{"amount":1e16,"sent":1}',
    "small-exponent": b'{"amount":1.5e-7,"rate":0.1,"zero":-0.0,"sent":1}',
    "large-integer": b'{"amount":12345678901234567890123,"sent":1}',
    "above-53-bits": b'{"amount":9007199254740993,"sent":1}',
    "half-surrogate": b'{"amount":1,"note":"\\ud83d","sent":1}',
    "unicode": '{"amount":1,"\uff5e":"é\\u00e9","😀":"\\u2028","sent":1}'.encode(),
}
REQUESTS = {f"{route}-{name}": (f"/{route}", JSON, body) for route in ("charges", "only", "ignore") for name, body in {
    **BODIES,
    "bom": b'\xef\xbb\xbf{"amount":1,"sent":1}',
    "repeated-member": b'{"amount":1,"amount":2}',
}.items()} | {
    "unsorted-form": ("/charges", FORM, b"b=2&a=1&b=1&c=%41+b"),
    "sorted-form": ("/charges", FORM, b"a=1&b=2"),
    "json-as-form": ("/charges", FORM, b'{"b": 1, "a": 2}'),
    "unsorted-query": ("/charges?b=2&a=1&a=0&flag&c=%2f+x", JSON, b"{}"),
    "empty-query": ("/charges?", {}, b""),
    "encoded-path": ("/charges/%C3%BC%3Aa%2Fb/", JSON, b"{}"),
    "method-override": ("/charges", JSON | {"X-HTTP-Method-Override": "PATCH"}, b"{}"),
    "method-in-query": ("/charges?_method=patch", JSON, b"{}"),
    "gzip": ("/charges", JSON | {"Content-Encoding": "gzip"}, GZIP),
    "gzip-ignore": ("/ignore", JSON | {"Content-Encoding": "gzip"}, GZIP),
    "multipart": ("/charges", {"Content-Type": "multipart/form-data; boundary=x1"},
                  b'--x1\r\nContent-Disposition: form-data; name="a"\r\n\r\n1\r\n--x1--\r\n'),
    "bytes": ("/charges", {"Content-Type": "application/octet-stream"}, b"\xff\x00"),
}


def post(variable, path, headers, body):
    connection = http.client.HTTPConnection(os.environ[variable].removeprefix("http://"), timeout=60)
    connection.request("POST", path, body, headers)
    answer = connection.getresponse()
    found = answer.status, answer.getheader("Idempotent-Replayed"), json.loads(answer.read())
    connection.close()
    return found


def through_gateway(key, path, headers, body):
    status, replayed, answer = post("GATEWAY", path, {"Host": "shop.example", "Idempotency-Key": key} | headers, body)
    return {"reply": answer["reply"] if status != 201 else "replayed" if replayed else "fresh", "value": answer.get("receipt")}


def through_api(key, request, more=""):
    address = {"tenant": "awkward", "operation": "api", "key": key}
    body = (json.dumps(address)[:-1] + more + ',"request":').encode() + request + b"}"
    answer = post("HAPAX_NODES", "/v1/claim", JSON, body)[2]
    if answer["reply"] != "granted":
        return {"reply": answer["reply"], "value": answer.get("result")}
    result = {"token": answer["token"], "result": uuid.uuid4().hex}
    assert post("HAPAX_NODES", "/v1/complete", JSON, json.dumps(address | result))[0] == 200
    return {"reply": "fresh", "value": result["result"]}


print(json.dumps({prefix: {
    **{f"gateway-{name}": through_gateway(f"{prefix}-{name}", *request) for name, request in REQUESTS.items()},
    **{f"api-{name}": through_api(f"{prefix}-{name}", body) for name, body in BODIES.items()},
    **{f"api-fields-{name}": through_api(f"{prefix}-fields-{name}", body, ',"fields":{"amount":"/amount"}') for name, body in BODIES.items()},
} for prefix in sys.argv[1:]}))
