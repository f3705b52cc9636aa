"""A client's connections, and one request on one of them. Threads share them, and a fork opens its own."""

import contextlib
import json
import os
import socket
from http.client import HTTPException
from typing import Any, Final, NamedTuple
from urllib.parse import SplitResult

from ._clock import now
from ._messages import Connection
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


class Connections:
    """The connections that are made with one security directory."""

    def __init__(self, security: str | None) -> None:
        self._security = security
        self._ranks = Ranks()
        self._idle: dict[tuple[int, SplitResult], list[tuple[float, Connection]]] = {}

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
            call = os.urandom(8).hex()
            fields = {"Content-Type": "application/json", "Hapax-Call": call, **self._ranks.headers(), **headers(self._security)}
            if traceparent:
                fields["traceparent"] = traceparent
            status, fields, data, is_last = connection.ask(node.path + path, fields, body, until - now())
            if fields.get("hapax-call", call) != call:  # A proxy's own answers name no call.
                raise HTTPException("it gave the answer to another call: check the proxy before the node")
        except BaseException:
            connection.close()
            _close_all(idle)  # The node may have closed them all, as when it restarts.
            raise
        self._ranks.note(fields.get(RANK_HEADER.lower()))
        if status in (404, 503, 504):  # Behind a load balancer, only a new connection can reach another node.
            connection.close()
            _close_all(idle)
        elif not is_last and len(idle) < _IDLE_MAX:
            idle.append((now(), connection))
        else:
            connection.close()
        return Reply(status, json.loads(data) if data.startswith(b"{") else {}, fields.get("hapax-leader"))

    def _connect(self, node: SplitResult, within: float) -> Connection:
        is_secure, host = node.scheme == "https", node.netloc.rpartition("@")[2].encode("idna").decode()
        try:
            tls = context(self._security) if is_secure else None
            port = node.port or (443 if is_secure else 80)
            with contextlib.ExitStack() as failed:
                opened = failed.enter_context(socket.create_connection((node.hostname, port), within))
                opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                connection = Connection(tls.wrap_socket(opened, server_hostname=node.hostname) if tls else opened, host)
                failed.pop_all()
                return connection
        except OSError as error:
            raise NotConnected(error) from error


def _take(idle: list[tuple[float, Connection]]) -> Connection | None:
    try:
        used, connection = idle.pop()
    except IndexError:
        return None
    if now() - used < _IDLE_TIMEOUT_S and connection.is_quiet():
        return connection
    connection.close()
    return None


def _close_all(idle: list[Any]) -> None:
    with contextlib.suppress(IndexError):  # Other threads take from the list too.
        while True:
            idle.pop()[1].close()
