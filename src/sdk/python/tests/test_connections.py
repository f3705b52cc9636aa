"""When the client gives up a connection, and what it says about a wrong address."""

import itertools
import json
import os
import select
import socket
import socketserver
import struct
import threading
import unittest
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

import hapax

TLS_ALERT = b"\x15\x03\x03\x00\x02\x02\x32"


class Balancer(BaseHTTPRequestHandler):
    """Its first connection reaches a node that cannot serve."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.first = self.server.first or self
        status, reply = self.server.refusal if self.server.first is self else (200, "state")
        body = json.dumps({"reply": reply}).encode()
        self.wfile.write(b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))


class Counter(BaseHTTPRequestHandler):
    """Numbers its answers."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        body = json.dumps({"reply": "state", "number": len(self.server.sent)}).encode()
        response = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
        self.server.sent.append((self.connection, response))
        self.wfile.write(response)


class Resetter(socketserver.BaseRequestHandler):
    """Sends the next of its server's `alerts`, if any, and resets the connection, as a close with unread bytes does."""

    def handle(self) -> None:
        self.request.recv(1)
        self.request.sendall(next(self.server.alerts, b""))
        self.request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.request.close()


class Resets(unittest.TestCase):
    def assert_hint(self, alerts: Iterator[bytes]) -> None:
        server = socketserver.TCPServer(("127.0.0.1", 0), Resetter)
        server.alerts = alerts
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        with self.assertRaisesRegex(hapax.Unavailable, "use https in") as raised:
            hapax.Client(f"http://127.0.0.1:{server.server_address[1]}", timeout=1.5).call("get", "a", "b")
        self.assertFalse(raised.exception.answer["outage"])

    def test_a_reset_does_not_hide_the_alert_before_it(self) -> None:
        self.assert_hint(itertools.repeat(TLS_ALERT))

    def test_a_reset_does_not_hide_the_alert_of_an_earlier_try(self) -> None:
        self.assert_hint(iter([TLS_ALERT]))

    def test_a_reset_before_the_body_is_sent_does_not_hide_the_alert(self) -> None:
        def send_after_reset(connection: socket.socket, data: bytes) -> None:
            connection.send(data[:2])
            poll = select.poll()
            poll.register(connection, select.POLLHUP)
            poll.poll(10_000)
            connection.send(data[2:])

        with mock.patch.object(Client, "sendall", send_after_reset), mock.patch("socket.create_connection", Client.to):
            self.assert_hint(itertools.repeat(TLS_ALERT))


class Client(socket.socket):
    @classmethod
    def to(cls, address, _timeout):
        opened = cls()
        opened.connect(address)
        return opened


class Connections(unittest.TestCase):
    def test_a_node_that_cannot_serve_loses_its_connection(self):
        server = ThreadingHTTPServer(("127.0.0.1", 0), Balancer)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        server.first, server.refusal = None, (503, "unavailable")
        self.assertEqual(hapax.Client(f"http://127.0.0.1:{server.server_port}").call("get", "a", "b"), {"reply": "state"})

    def test_an_answer_that_comes_again_between_two_calls_is_not_the_next_one(self):
        server = ThreadingHTTPServer(("127.0.0.1", 0), Counter)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        server.sent, client = [], hapax.Client(f"http://127.0.0.1:{server.server_port}")
        self.assertEqual([client.call("get", "a", "b")["number"] for _ in range(2)], [0, 1])
        (first, _), (second, response) = server.sent
        self.assertIs(first, second)

        second.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        second.sendall(response)
        self.assertEqual(client.call("get", "a", "b")["number"], 2)

    def test_a_wrong_address_has_a_hint_and_is_no_outage(self):
        plain, secure = os.environ["HAPAX_NODES"], os.environ["HAPAX_SECURE_NODE"]
        host, _, port = plain.rpartition(":")
        hints = {
            plain.replace("http:", "https:"): "use http in",
            secure.replace("https:", "http:"): "use https in",
            secure: "this cluster's ca.crt",
            f"{host}:{int(port) - 10}": "port of the HTTP API",  # The same node's status page.
        }
        for address, hint in hints.items():
            with self.subTest(address):
                with self.assertRaisesRegex(hapax.Unavailable, hint) as raised:
                    hapax.Client(address, timeout=1.5).call("get", "a", "b")
                self.assertFalse(raised.exception.answer["outage"])
