"""The blocks of code on the page."""

import re
from dataclasses import dataclass
from pathlib import Path

PAGE = Path(__file__).resolve().parents[3] / "docs/guides/migrating.md"


@dataclass(frozen=True)
class Block:
    language: str
    text: str


BLOCKS = [Block(*found) for found in re.findall(r"(?ms)^```(\w*)\n(.*?)^```$", PAGE.read_text())]


def block(part: str) -> Block:
    """The one block that the pattern `part` matches."""
    found = [it for it in BLOCKS if re.search(part, it.text)]
    assert len(found) == 1, f"{len(found)} blocks of {PAGE.name} match {part!r}"
    return found[0]
