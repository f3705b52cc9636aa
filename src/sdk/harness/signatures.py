"""Signs a delivery as each sender of webhooks does."""

import base64
import hashlib
import hmac
import json
import time
from urllib.parse import parse_qsl

from .script import Json

#: A secret in a form that every sender takes: it is both hex and base64.
FORGERS_SECRET = "00112233445566778899AABBCCDDEEFF"


def _base64(key: bytes, message: bytes, algorithm: str = "sha256") -> str:
    return base64.b64encode(hmac.digest(key, message, algorithm)).decode()


def _adyen(secret: str, body: bytes) -> bytes:
    event = json.loads(body)
    for item in (it["NotificationRequestItem"] for it in event["notificationItems"]):
        members = {**item, **item["amount"]}
        names = ("pspReference", "originalReference", "merchantAccountCode", "merchantReference", "value", "currency",
                 "eventCode", "success")
        message = ":".join(str(members.get(name, "")) for name in names)
        item["additionalData"] = {"hmacSignature": _base64(bytes.fromhex(secret), message.encode())}
    return json.dumps(event).encode()


def signed(sender: str, secret: str, target: str, headers: Json, body: bytes) -> tuple[Json, bytes]:
    """The headers and the body of a delivery, with its signature."""
    key = secret.encode()
    now = int(time.time())
    if sender == "adyen":
        return headers, _adyen(secret, body)

    if sender == "stripe":
        more = {"stripe-signature": f"t={now},v1={hmac.new(key, b'%d.%s' % (now, body), hashlib.sha256).hexdigest()}"}
    elif sender == "github":
        more = {"x-hub-signature-256": f"sha256={hmac.new(key, body, hashlib.sha256).hexdigest()}"}
    elif sender == "shopify":
        more = {"x-shopify-hmac-sha256": _base64(key, body)}
    elif sender == "twilio":
        form = "".join(name + value for name, value in sorted(parse_qsl(body.decode())))
        more = {"x-twilio-signature": _base64(key, f"https://{headers['host']}{target}{form}".encode(), "sha1")}
    else:
        prefix = {"standard": "webhook", "svix": "svix"}[sender]
        message = f"{headers[f'{prefix}-id']}.{now}.".encode() + body
        signature = _base64(base64.b64decode(secret.removeprefix("whsec_")), message)
        more = {f"{prefix}-timestamp": str(now), f"{prefix}-signature": f"v1,{signature}"}
    return {**headers, **more}, body
