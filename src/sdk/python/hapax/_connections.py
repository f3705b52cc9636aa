"""A client's connections, and one request on one of them. Threads share them, and a fork opens its own."""

import contextlib
import http.client
import json
import os
from typing import Any, Final, NamedTuple
from urllib.parse import SplitResult

from ._clock import now
from ._diagnosis import TLS_ALERT
from ._ranks import RANK_HEADER, Ranks
from ._security import context, headers
from .errors import Answer

_IDLE_TIMEOUT_S: Final = 60.0  # Nodes close a connection after 75 s without a request.
_IDLE_MAX: Final = 32
_CONNECT_TIMEOUT_S: Final = 2.0


class Reply(NamedTuple):
    """A response. `answer` is empty unless the body is a JSON object, and `leader` is the header `Hapax-Leader`."""

    status: int
    answer: Answer
    leader: str | None = None
    #: The batch did not take the call, which must be sent alone.
    is_left_out: bool = False


class NotConnected(OSError):
    """No connection was made, so the request was not sent. `reason` is the error of the attempt."""

    def __init__(self, reason: Exception) -> None:
        super().__init__(str(reason))
        self.reason = reason


class _Response(http.client.HTTPResponse):
    def begin(self) -> None:
        # An alert has no line end. Reading on for one would lose the alert to the reset that may follow it.
        _raise_if_alert(self.fp.peek(len(TLS_ALERT)))
        super().begin()


class Connections:
    """The connections that are made with one security directory."""

    def __init__(self, security: str | None) -> None:
        self._security = security
        self._ranks = Ranks()
        self._idle: dict[tuple[int, SplitResult], list[tuple[float, http.client.HTTPConnection]]] = {}

    def close(self) -> None:
        """Closes those that are not in use."""
        while self._idle:
            _close_all(self._idle.popitem()[1])

    __del__ = close

    def exchange(self, node: SplitResult, path: str, body: bytes, within: float, traceparent: str | None) -> Reply:
        """Sends one request. Raises OSError, ValueError or HTTPException if it gets no readable response."""
        until, idle = now() + within, self._idle.setdefault((os.getpid(), node), [])
        connection = _take(idle) or self._connect(node, min(within, _CONNECT_TIMEOUT_S))
        try:
            connection.sock.settimeout(max(until - now(), 0.001))
            trace = {"traceparent": traceparent} if traceparent else {}
            fields = {"Content-Type": "application/json", **trace, **self._ranks.headers(), **headers(self._security)}
            _send(connection, node.path + path, body, fields)
            response = connection.getresponse()
            self._ranks.note(response.headers.get(RANK_HEADER))
            data = response.read()
        except BaseException:
            connection.close()
            _close_all(idle)  # The node may have closed them all, as when it restarts.
            raise
        if response.status in (404, 503, 504):  # Behind a load balancer, only a new connection can reach another node.
            connection.close()
            _close_all(idle)
        elif connection.sock is not None and len(idle) < _IDLE_MAX:
            idle.append((now(), connection))
        else:
            connection.close()
        return Reply(response.status, json.loads(data) if data.startswith(b"{") else {}, response.getheader("Hapax-Leader"))

    def _connect(self, node: SplitResult, within: float) -> http.client.HTTPConnection:
        host = node.hostname or ""
        connection = http.client.HTTPConnection(host, node.port, within)
        try:
            if node.scheme == "https":
                connection = http.client.HTTPSConnection(host, node.port, timeout=within, context=context(self._security))
            connection.response_class = _Response
            connection.connect()
        except BaseException as error:
            connection.close()
            if isinstance(error, OSError):
                raise NotConnected(error) from error
            raise
        return connection


def _send(connection: http.client.HTTPConnection, target: str, body: bytes, fields: dict[str, str]) -> None:
    try:
        connection.request("POST" if body else "GET", target, body, fields)
    except ConnectionError:
        # A TLS port may have answered the head, and closed before the body.
        with contextlib.suppress(OSError):
            _raise_if_alert(connection.sock.recv(len(TLS_ALERT)))
        raise


def _raise_if_alert(received: bytes) -> None:
    if received.startswith(TLS_ALERT.encode()):
        raise http.client.BadStatusLine(TLS_ALERT)


def _take(idle: list[tuple[float, http.client.HTTPConnection]]) -> http.client.HTTPConnection | None:
    try:
        used, connection = idle.pop()
    except IndexError:
        return None
    if now() - used < _IDLE_TIMEOUT_S:
        return connection
    connection.close()
    return None


def _close_all(idle: list[Any]) -> None:
    with contextlib.suppress(IndexError):  # Other threads take from the list too.
        while True:
            idle.pop()[1].close()
