"""HTTP/1.1 on one connection: a request goes out in one write, and its response is read whole.

`http.client` sends head and body apart and reads headers as an e-mail, which takes longer than all the rest of a call. Its
exceptions are used here as it uses them."""

import contextlib
import re
import socket
import ssl
from http.client import BadStatusLine, HTTPException, IncompleteRead, RemoteDisconnected
from typing import Final, NamedTuple

from ._diagnosis import TLS_ALERT

_STATUS_LINE: Final = re.compile(rb"HTTP/1\.([01]) ([1-9][0-9][0-9])\b")
_UNSENDABLE: Final = re.compile(r"[^ -~]")
_ALERT: Final = TLS_ALERT.encode()
_LINE_BYTES_MAX: Final = 64 << 10
_FIELDS_MAX: Final = 100
_READ_BYTES_MAX: Final = 1 << 20


class Response(NamedTuple):
    """The names of `fields` are in lower case. With `is_last`, the connection takes no other request."""

    status: int
    fields: dict[str, str]
    body: bytes
    is_last: bool


class Connection:
    """After an error it must be closed."""

    def __init__(self, opened: socket.socket, host: str) -> None:
        self._socket, self._host = opened, host

    def close(self) -> None:
        self._socket.close()

    def is_quiet(self) -> bool:
        """Whether nothing has come since the last response: no bytes, which would pass for the next one, and no close."""
        self._socket.setblocking(False)
        try:
            self._socket.recv(1)
        except OSError as error:
            return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
        return False

    def ask(self, target: str, fields: dict[str, str], body: bytes, within: float) -> Response:
        """POST, or GET if there is no body. Raises OSError, ValueError or HTTPException."""
        if _UNSENDABLE.search("".join((target, *fields.values()))):
            raise ValueError("the address or the token has a line break, or a character that is not ASCII")
        lines = "".join([f"{name}: {value}\r\n" for name, value in fields.items()])
        head = f"{'POST' if body else 'GET'} {target} HTTP/1.1\r\nHost: {self._host}\r\n{lines}Content-Length: {len(body)}\r\n\r\n"
        self._socket.settimeout(max(within, 0.001))
        # Each response has its own buffer, so that bytes which follow it are not taken for the answer to the next call.
        self._reader = self._socket.makefile("rb")
        with self._reader:
            try:
                self._socket.sendall(head.encode() + body)
            except ConnectionError:  # A TLS port may have answered the first bytes, and closed.
                with contextlib.suppress(OSError):
                    self._raise_if_alert()
                raise
            return self._response()

    def _raise_if_alert(self) -> None:
        """An alert has no line end. Reading on for one would lose the alert to the reset that may follow it."""
        if self._reader.peek(len(_ALERT)).startswith(_ALERT):
            raise BadStatusLine(TLS_ALERT)

    def _response(self) -> Response:
        self._raise_if_alert()
        status, is_old = 100, False
        while status < 200:
            if not (line := self._reader.readline(_LINE_BYTES_MAX)):
                raise RemoteDisconnected("it closed the connection without a response")
            if not (begun := _STATUS_LINE.match(line)):
                raise BadStatusLine(line.decode("latin-1"))
            status, is_old, fields = int(begun[2]), begun[1] == b"0", self._fields()

        is_last = is_old or "close" in fields.get("connection", "").lower()
        if status in (204, 304):
            body = b""
        elif "chunked" in fields.get("transfer-encoding", "").lower():
            body = self._chunks()
        elif "content-length" in fields:
            body = self._exactly(int(fields["content-length"]))
        else:
            body, is_last = self._reader.read(), True
        return Response(status, fields, body, is_last)

    def _line(self) -> str:
        line = self._reader.readline(_LINE_BYTES_MAX)
        if not line.endswith(b"\n"):
            raise IncompleteRead(line)
        return line.decode("latin-1")

    def _fields(self) -> dict[str, str]:
        fields: dict[str, str] = {}
        for _ in range(_FIELDS_MAX):
            name, colon, value = self._line().partition(":")
            if not colon and name.isspace():
                return fields
            fields[name.lower()] = value.strip()
        raise HTTPException(f"its response has over {_FIELDS_MAX} headers")

    def _chunks(self) -> bytes:
        chunks = []
        while length := int(self._line().partition(";")[0], 16):
            chunks.append(self._exactly(length))
            self._line()
        self._fields()
        return b"".join(chunks)

    def _exactly(self, length: int) -> bytes:
        """In parts, since memory is reserved for what is asked for."""
        parts = []
        while length > 0:
            parts.append(self._reader.read(min(length, _READ_BYTES_MAX)))
            if not parts[-1]:
                raise IncompleteRead(b"".join(parts), length)
            length -= len(parts[-1])
        return b"".join(parts)
