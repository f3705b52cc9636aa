"""Responses as proxies frame them. `http.client` is the judge."""

import contextlib
import http.client
import socket
import unittest

from hapax._messages import Connection

BODY = b'{"reply":"state"}'
WHOLE = [
    b"HTTP/1.1 200 OK\r\nContent-Length: 17\r\nHapax-Leader:  a:1 \r\n\r\n" + BODY,
    b"HTTP/1.1 200\r\ncontent-length:17\r\nconnection: Close\r\n\r\n" + BODY,
    b"HTTP/1.1 409 Conflict\nContent-Length: 17\n\n" + BODY,
    b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 503 No\r\nContent-Length: 0\r\n\r\n",
    b"HTTP/1.1 204 No Content\r\n\r\n",
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;x=y\r\n%s\r\nF\r\n%s\r\n0\r\nA: b\r\n\r\n" % (BODY[:2], BODY[2:]),
]
UNTIL_CLOSED = [b"HTTP/1.0 200 OK\r\n\r\n" + BODY, b"HTTP/1.1 502 Bad Gateway\r\nServer: x\r\n\r\n<html>"]


class Messages(unittest.TestCase):
    def receiving(self, data):
        own, other = socket.socketpair()
        self.addCleanup(own.close)
        self.addCleanup(other.close)
        other.sendall(data)
        other.shutdown(socket.SHUT_WR)
        return own

    def connection(self, data):
        connection = Connection(self.receiving(data), "node")
        self.addCleanup(connection.close)
        return connection

    def test_a_response_is_read_as_the_standard_library_reads_it(self):
        for data in WHOLE + UNTIL_CLOSED:
            with self.subTest(data), http.client.HTTPResponse(self.receiving(data)) as judge:
                judge.begin()
                fields = {name.lower(): value.strip() for name, value in judge.getheaders()}
                response = self.connection(data).ask("/", {}, b"{}", 10)
                self.assertEqual(response, (judge.status, fields, judge.read(), judge.will_close))

    def test_what_follows_a_response_is_not_taken_for_the_next_one(self):
        for data in WHOLE:
            own, other = socket.socketpair()
            with other, contextlib.closing(Connection(own, "node")) as connection:
                other.sendall(data + b"HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\nsurplus")
                connection.ask("/", {}, b"{}", 10)
                other.sendall(WHOLE[0])
                self.assertEqual(connection.ask("/", {}, b"{}", 10).body, BODY)

    def test_a_response_that_is_cut_anywhere_is_an_error(self):
        for data in WHOLE:
            for length in range(len(data)):
                with self.subTest(data[:length]), self.assertRaises(http.client.HTTPException):
                    self.connection(data[:length]).ask("/", {}, b"{}", 10)

    def test_a_token_cannot_add_a_header_and_is_not_shown(self):
        with self.assertRaisesRegex(ValueError, "line break") as raised:
            self.connection(WHOLE[0]).ask("/", {"Authorization": "Bearer secret\r\nOther: 1"}, b"{}", 10)
        self.assertNotIn("secret", str(raised.exception))
