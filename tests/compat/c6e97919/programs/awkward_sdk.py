"""Like awkward_http.py, through the Python SDK."""

import collections
import enum
import json
import sys
import uuid

import hapax


class Currency(str, enum.Enum):
    EUR = "EUR"


Point = collections.namedtuple("Point", "x y")
REQUESTS = {
    "plain": ({"currency": "EUR", "amount": 12.5}, {}),
    "floats": ([0.1 + 0.2, 1.5e-7, -0.0, 1.0, 1e15], {}),
    "exponent": ({"amount": 1e16}, {}),
    "above-53-bits": ({"amount": 2**53 + 1}, {}),
    "large-integer": ({"amount": 10**22 + 1}, {}),
    "containers": ({2: (1, 2), None: Point(1, 2), 1.5: collections.OrderedDict(b=1, a=2), False: Currency.EUR}, {}),
    "unicode": ({"\uff5e": "\ufeffé", "😀": "\u2028"}, {}),
    "none": (None, {}),
    "bom-bytes": (b'\xef\xbb\xbf{"amount":1.000000000000000001}', {}),
    "form-bytes": (bytearray(b"b=2&a=1"), {}),
    "fields": ({"amount": 0.1, "sent": 1}, {"fields": {"amount": "/amount"}}),
}
client = hapax.Client(tenant="awkward", timeout=60)


def execute(key, request, options):
    try:
        done = client.execute("python", key, request, lambda run: [uuid.uuid4().hex, 1e16, 2**64, 0.1, "\ufeff"], **options)
    except hapax.HapaxError as error:
        return {"reply": error.reply, "value": None}
    return {"reply": "replayed" if done.replayed else "fresh", "value": repr(done.value)}


print(json.dumps({prefix: {f"python-{name}": execute(f"{prefix}-{name}", *it) for name, it in REQUESTS.items()} for prefix in sys.argv[1:]}))
