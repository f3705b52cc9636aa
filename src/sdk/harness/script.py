"""The server that tells the handlers of a subject what to do, and notes what they saw."""

import base64
import gzip
import threading
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from .json_http import RESPONSE_TIMEOUT_S, json_handler

Json = dict[str, Any]


def bytes_of(body: str | Json | list[str | Json]) -> bytes:
    """A body as the table writes it."""
    if isinstance(body, list):
        return b"".join(map(bytes_of, body))
    if isinstance(body, str):
        return body.encode()
    if "gzip" in body:
        return gzip.compress(body["gzip"].encode())
    return b"x" * int(body["length"]) if "length" in body else base64.b64decode(body["base64"])


def lines_of(headers: Json) -> list[tuple[str, str]]:
    """Headers as the table writes them: a list repeats one, and null leaves it out."""
    lists = {name: [it] if isinstance(it, str) else it or [] for name, it in headers.items()}
    return [(name, value) for name, values in lists.items() for value in values]


@dataclass
class Scene:
    """The instructions of one request, for `handle`, `more` and `recover`. That of `held` waits for `go_on`."""

    instructions: dict[str, Json]
    held: str | None
    seen: defaultdict[str, list[Json]] = field(default_factory=lambda: defaultdict(list))
    arrived: threading.Event = field(default_factory=threading.Event)
    go_on: threading.Event = field(default_factory=threading.Event)


class Script:
    def __init__(self) -> None:
        self.scenes: dict[str, Scene] = {}
        self.handler = json_handler(self._instruct)

    def _instruct(self, path: str, seen: Json) -> tuple[int, Json]:
        scene, part = self.scenes[seen["step"]], path.removeprefix("/")
        scene.seen[part].append(seen)
        if part == scene.held:
            scene.arrived.set()
            scene.go_on.wait(RESPONSE_TIMEOUT_S)
        instruction = scene.instructions.get(part, {"raise": "crash"})
        if "body" not in instruction:
            return 200, instruction
        return 200, {**instruction, "headers": lines_of(instruction.get("headers", {})),
                     "body": base64.b64encode(bytes_of(instruction["body"])).decode(),
                     "more": part == "handle" and "more" in scene.instructions}
