"""A response, apart from any framework."""

import base64
from collections.abc import Iterable, Mapping
from http.client import responses
from typing import Any, Final

from .._forms import result_json
from .._result import RESULT_BYTES_MAX

OUTCOME_HEADER: Final = "hapax-outcome"
CREDENTIALS: Final = frozenset({"authorization", "proxy-authorization", "cookie", "cookie2", "set-cookie", "set-cookie2"})
WITHOUT_BODY: Final = (204, 304)

#: Names and values, with one character for each byte.
Headers = list[tuple[str, str]]


class Response:
    """An HTTP response, for a lookup to return."""

    def __init__(self, status: int, headers: Mapping[str, str] | Iterable[tuple[str, str]] = (), body: bytes = b"") -> None:
        self.status, self.body = int(status), body
        self.headers: Headers = list(headers.items() if isinstance(headers, Mapping) else headers)

    @classmethod
    def json(cls, value: Any, status: int = 200) -> Response:
        """A response whose body is the JSON form of `value`."""
        return cls(status, {"content-type": "application/json"}, result_json(value))

    @classmethod
    def _from_wire(cls, http: Mapping[str, Any]) -> Response:
        return cls(http["status"], [(name, value) for name, value in http["headers"]], base64.b64decode(http["body"]))

    def _to_wire(self, is_whole: bool = True) -> dict[str, Any]:
        http = {"status": self.status, "headers": [it for it in self.headers if it[0].lower() not in CREDENTIALS]}
        if is_whole and len(self.body) <= RESULT_BYTES_MAX:
            http["body"] = base64.b64encode(self.body).decode()
        return http

    def _wsgi_head(self) -> tuple[str, Headers]:
        return f"{self.status} {responses.get(self.status, 'Unknown')}", self._headers_with_length()

    def _headers_with_length(self) -> Headers:
        return self.headers if self.status in WITHOUT_BODY else [*self.headers, ("content-length", str(len(self.body)))]
