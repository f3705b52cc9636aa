"""A proxy before the node, whose treatment of each request a test decides."""

import http.client
import json
import os
import threading
import unittest
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

#: Only a test that fails waits for so long.
TIMEOUT_S = 60


@dataclass
class Request:
    verb: str
    body: dict
    traceparent: str | None

    def forward(self):
        """The status and the answer of the node."""
        connection = http.client.HTTPConnection(urlsplit(os.environ["HAPAX_NODES"]).netloc, timeout=TIMEOUT_S)
        try:
            connection.request("POST", f"/v1/{self.verb}", json.dumps(self.body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, json.load(response)
        finally:
            connection.close()


def problem(status, reply, definite=True, **members):
    return status, {"reply": reply, "status": status, "definite": definite, **members}


class Proxy(ThreadingHTTPServer):
    """`treat` gets each request. It returns a status, an answer and perhaps headers, or None to cut the connection."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, test: unittest.TestCase, treat=Request.forward):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.treat, self.requests, self.url = treat, [], f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    @property
    def verbs(self):
        return [request.verb for request in self.requests]

    def handle_error(self, *_):
        """A client that has hung up is no error."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = Request(self.path.removeprefix("/v1/"), body, self.headers["traceparent"])
        self.server.requests.append(request)
        if not (treated := self.server.treat(request)):
            self.close_connection = True
            return
        status, answer, *headers = treated
        text = json.dumps(answer)
        head = "".join(f"{line}\r\n" for line in (f"HTTP/1.1 {status} X", f"Content-Length: {len(text)}", *headers))
        self.wfile.write(f"{head}\r\n{text}".encode())
