"""The head of a request, from a WSGI environ or an ASGI scope. Text has one character for each byte."""

import re
import string
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import parse_qsl, quote

OVERRIDE_HEADERS: Final = ("x-http-method-override", "x-http-method", "x-method-override")
SAFE_METHODS: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE"})
UNSAFE_METHODS: Final = frozenset({"POST", "PATCH", "PUT", "DELETE"})
_GRPC: Final = re.compile(r"application/grpc($|[+;])", re.IGNORECASE)
_UNESCAPED_IN_PATH: Final = "/:@!$&'()*+,;="


class AllButSafeMethods:
    """Every method that may change something, also one of an extension."""

    def __contains__(self, method: object) -> bool:
        return bool(method) and method not in SAFE_METHODS


@dataclass(frozen=True)
class Head:
    """`path` and `query` are as sent. `header` gives the values of a name in lower case."""

    method: str
    path: str
    query: str
    header: Callable[[str], list[str]]
    is_http2: bool

    @classmethod
    def of_environ(cls, environ: Mapping[str, Any], path: str | None = None) -> Head:
        """`path` is the whole decoded path, for a framework that has changed `PATH_INFO`."""

        def header(name: str) -> list[str]:
            key = name.upper().replace("-", "_")
            value = (environ.get(key) or None) if key in ("CONTENT_TYPE", "CONTENT_LENGTH") else environ.get(f"HTTP_{key}")
            return [] if value is None else [str(value)]

        sent = (environ.get("RAW_URI") or environ.get("REQUEST_URI") or "").partition("?")[0]
        if not sent.startswith("/"):  # WSGI itself has only the decoded path.
            decoded = path or (environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", "")).encode("latin-1")
            sent = quote(decoded, _UNESCAPED_IN_PATH)
        is_http2 = environ.get("SERVER_PROTOCOL", "").startswith("HTTP/2")
        return cls(environ["REQUEST_METHOD"].upper(), sent or "/", environ.get("QUERY_STRING", ""), header, is_http2)

    @classmethod
    def of_scope(cls, scope: Mapping[str, Any]) -> Head:
        headers: dict[str, list[str]] = {}
        for name, value in scope["headers"]:
            headers.setdefault(name.decode("latin-1").lower(), []).append(value.decode("latin-1"))
        sent = (scope.get("raw_path") or b"").decode("latin-1").partition("?")[0] or quote(scope["path"], _UNESCAPED_IN_PATH)
        query = scope.get("query_string", "")  # A string from Django's test client.
        query = query.decode("latin-1") if isinstance(query, bytes) else query
        return cls(scope["method"].upper(), sent, query, lambda name: headers.get(name, []), scope.get("http_version") == "2")

    @property
    def target(self) -> str:
        """The path and the query, in ASCII."""
        return quote(f"{self.path}?{self.query}" if self.query else self.path, string.punctuation, "latin-1")

    @property
    def length(self) -> int | None:
        """The declared length of the body."""
        text = self.first("content-length")
        return int(text) if text.isdecimal() else None

    @property
    def is_grpc(self) -> bool:
        return self.is_http2 and bool(_GRPC.match(self.first("content-type")))

    def first(self, name: str) -> str:
        return next(iter(self.header(name)), "")

    def is_protected(self, methods: Container[str]) -> bool:
        """Whether the application may run the request as one of these methods."""
        if self.method == "OPTIONS":
            return False
        if self.method in methods:
            return True
        overrides = [item for name in OVERRIDE_HEADERS for line in self.header(name) for item in line.split(",")]
        overrides += [value for name, value in parse_qsl(self.query) if name.lower() == "_method"]
        return any(method.strip().upper() in methods for method in overrides)
