"""The header `Hapax-Rank`, which keeps a client from a cluster that a restore has replaced. The nodes are scripted."""

import asyncio
import json
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import hapax


def rank(cluster, number):
    return f"{cluster:032x}.{number:016x}"


def joined(first, clusters):
    return ",".join([rank(1, first), *(rank(cluster, 1) for cluster in range(2, clusters + 1))])


MALFORMED = [rank(1, 9) + "0", "0" + rank(1, 9), rank(1, 15).upper(), rank(1, 9).replace(".", "-"), joined(9, 2)]

#: For each request: the node that gets it and its header, then the status and the header of the answer.
SCRIPT = [
    ("old", None, 200, None),
    ("old", None, 503, None),
    ("new", None, 200, rank(1, 2)),
    *(("new", rank(1, 2), 200, ignored) for ignored in [rank(1, 1), None, *MALFORMED]),
    # A refusal has a rank too. The old cluster learns of it, and is passed over.
    ("new", rank(1, 2), 503, rank(1, 3)),
    ("old", rank(1, 3), 503, None),
    # The ninth cluster is ignored, and the first still rises.
    *(("new", joined(3, known), 200, rank(known + 1, 1)) for known in range(1, 9)),
    ("new", joined(3, 8), 200, rank(1, 4)),
    ("new", joined(4, 8), 200, None),
]


class Node(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        _, _, status, header = SCRIPT[len(self.server.requests)]
        self.server.requests.append((self.server.name, self.headers["Hapax-Rank"]))

        body = json.dumps({"reply": "state"} if status == 200 else {"reply": "unavailable", "definite": True})
        field = f"Hapax-Rank: {header}\r\n" if header else ""
        self.wfile.write(f"HTTP/1.0 {status} X\r\n{field}Content-Length: {len(body)}\r\n\r\n{body}".encode())


class Ranks(unittest.TestCase):
    def serve(self, name, requests):
        server = ThreadingHTTPServer(("127.0.0.1", 0), Node)
        server.name, server.requests = name, requests
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def test_requests_echo_the_greatest_rank_of_each_cluster(self):
        for kind, finish in [(hapax.Client, lambda answer: answer), (hapax.AsyncClient, asyncio.run)]:
            with self.subTest(kind.__name__):
                requests = []
                client = kind([self.serve("old", requests), self.serve("new", requests)])
                while len(requests) < len(SCRIPT):
                    self.assertEqual(finish(client.call("get", "a", "b")), {"reply": "state"})
                self.assertEqual(requests, [step[:2] for step in SCRIPT])
