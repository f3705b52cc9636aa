"""A security directory: `ca.crt`, and `own.crt` with `own.key` (or `tls.crt` with `tls.key`), or a `token`. It is read again for each connection."""

import ipaddress
import ssl
from pathlib import Path
from urllib.parse import SplitResult


def check(node: SplitResult, directory: str | None, is_open: bool) -> None:
    """A token never travels in plain text, and a plain connection stays on this machine unless it is told otherwise."""
    if node.scheme == "https":
        if directory and not Path(directory, "ca.crt").is_file():
            raise ValueError(f"{directory} is no security directory: it has no ca.crt")
        return
    try:
        is_here = ipaddress.ip_address(node.hostname or "").is_loopback
    except ValueError:
        is_here = node.hostname == "localhost"
    if directory:
        raise ValueError(f"{node.geturl()} with a security directory ({directory}): its address must begin with https; set HAPAX_NODES")
    if not is_here and not is_open:
        raise ValueError(f"{node.geturl()} is not this machine: use https and a security directory, or say open=True")


def context(directory: str | None) -> ssl.SSLContext:
    made = ssl.create_default_context(cafile=Path(directory, "ca.crt") if directory else None)
    for name in ("own.crt", "tls.crt"):
        if directory and (own := Path(directory, name)).exists():
            made.load_cert_chain(own, own.with_suffix(".key"))
            break
    return made


def headers(directory: str | None) -> dict[str, str]:
    token = Path(directory, "token") if directory else None
    return {"Authorization": f"Bearer {token.read_text('utf-8-sig').strip()}"} if token and token.exists() else {}
