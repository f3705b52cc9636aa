"""What a failed try says about its cause: an outage, or a mistake in the setup."""

import errno
import http.client
import socket
import ssl
from typing import Final

WRONG_PORT: Final = "is this the port of the HTTP API (7431 by default)?"
_UNREACHABLE: Final = (errno.EHOSTDOWN, errno.EHOSTUNREACH, errno.ENETDOWN, errno.ENETUNREACH)
TLS_ALERT: Final = "\x15\x03"


def is_silence(error: Exception) -> bool:
    """Whether a node that is down or cut off explains the error."""
    if isinstance(error, (TimeoutError, ConnectionError, socket.gaierror, http.client.IncompleteRead)):
        return True
    return isinstance(error, OSError) and error.errno in _UNREACHABLE


def describe(error: Exception) -> str:
    """The error, and what to check."""
    text = str(error) or type(error).__name__
    if text.startswith(TLS_ALERT):
        return "it speaks TLS: use https in HAPAX_NODES, and set HAPAX_SECURITY_DIR"
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{text}: HAPAX_SECURITY_DIR must have this cluster's ca.crt, and the node's certificate must name this host"
    if isinstance(error, ssl.SSLError):
        if "ALERT" in text:
            return f"{text}: check that the certificate in HAPAX_SECURITY_DIR is from this cluster and has not expired"
        return f"{text}: if the node has no TLS, use http in HAPAX_NODES"
    if isinstance(error, ConnectionResetError):
        return f"{text}: if the node is running, {WRONG_PORT}"
    return f"it does not speak HTTP: {WRONG_PORT}" if isinstance(error, http.client.BadStatusLine) else text
