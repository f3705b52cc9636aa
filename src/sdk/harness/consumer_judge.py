"""The one rule of consumers: a message is done once, or is still there, or is parked once where a person can find it."""

import threading
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

#: What must become of a message in the end, in each group. One that is `doubtful` may be parked instead of done.
Fate = Literal["done", "doubtful", "parked", "ignored"]


@dataclass(frozen=True)
class Message:
    #: What its text and its order are known by. No name is part of another.
    name: str
    text: str | None
    fate: Fate


class Ledger:
    """A bank that charges whenever it is asked. The first segment of a path names the group."""

    def __init__(self) -> None:
        self.charges: Counter[tuple[str, str]] = Counter()
        #: Called in the first charge of an order in each group. It returns whether that charge arrives; its answer is lost.
        self.traps: dict[str, Callable[[str], bool]] = {}
        self.asked: Counter[tuple[str, str]] = Counter()
        self._lock = threading.Lock()

    def answer(self, path: str, body: Any) -> tuple[int, object]:
        _, group, _, *looked_up = path.split("/")
        order = looked_up[0] if looked_up else body["order"]
        with self._lock:
            if looked_up:
                return 200 if self.charges[group, order] else 404, {"id": order}
            self.asked[group, order] += 1
            if order.startswith("never"):
                return 429, {}
            if order in self.traps and self.asked[group, order] == 1:
                self.charges[group, order] += self.traps[order](group)
                return 502, {}
            self.charges[group, order] += 1
            return 201, {"id": order}


def unsettled(messages: Sequence[Message], groups: Sequence[str], ledger: Ledger, parked: Sequence[str]) -> list[str]:
    """The messages that have not met their fate yet. Raises AssertionError for one that never can."""
    waiting = []
    for message in messages:
        charges = [ledger.charges[group, message.name] for group in groups]
        copies = sum(message.name in text for text in parked)
        found = f"{message.name} is charged {charges} and parked {copies} times"
        assert max(charges) <= (message.fate in ("done", "doubtful")), found
        assert copies <= len(groups) * (message.fate != "ignored"), found

        done = sum(charges)
        is_settled = {"done": done == len(groups) and not copies, "doubtful": done + copies >= len(groups),
                      "parked": copies == len(groups), "ignored": True}
        if not is_settled[message.fate]:
            waiting.append(found)
    return waiting
