"""A shop that knows nothing of idempotency: each request that reaches it is a new payment."""

import json
import signal
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Shop(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode(errors="replace")
        receipt = json.dumps({"payment": str(uuid.uuid4()), "order": order})
        print(f"charged {receipt}")
        body = f"{receipt}\n".encode()
        self.send_response(201)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


# The first process of a container ignores SIGTERM unless it has a handler.
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer(("", 3000), Shop).serve_forever()
