"""The cells of the matrix: where an order fails, crossed with how. README.md has the instructions that a shop obeys."""

import random
from dataclasses import dataclass

from .script import Json

PLACES = ("before", "after", "commit", "hook", "stream-before", "stream-after", "answered")
#: Where a failure can still choose the status.
_BEFORE_THE_STATUS = ("before", "after", "commit", "hook")
_RETURNED = (303, 400, 401, 403, 404, 408, 409, 429, 500, 502, 503)
_CAUGHT = (400, 401, 404, 409, 429, 500, 503)
#: The shop waits at the place while these happen.
INTERRUPTIONS = ("timeout", "hang-up", "SIGTERM", "SIGKILL")


@dataclass(frozen=True)
class Cell:
    place: str
    how: str
    status: int | None = None

    def __str__(self) -> str:
        return f"{self.place}: {self.how}{f' {self.status}' if self.status else ''}"

    @property
    def path(self) -> str:
        return "/streamed/orders" if self.place.startswith("stream") else "/timed/orders" if self.how == "timeout" else "/orders"

    @property
    def instruction(self) -> Json:
        instructions: dict[str, Json] = {"exception": {"raise": True}, "caught as": {"raise": True, "status": self.status},
                                         "returns": {"status": self.status}, "violation": {"violate": True}}
        return instructions.get(self.how, {})


CONTROLS = (Cell("after", "nothing"), Cell("stream-after", "nothing"))


def all_cells() -> list[Cell]:
    cells = [Cell(place, how) for place in PLACES for how in ("exception", *INTERRUPTIONS)
             if how != "timeout" or place in _BEFORE_THE_STATUS]
    cells += (Cell(place, "caught as", status) for place in _BEFORE_THE_STATUS for status in _CAUGHT)
    # An application that redirects after it has undone a charge says that it succeeded.
    cells += (Cell(place, "returns", status) for place in ("before", "after", "hook") for status in _RETURNED
              if status >= 400 or place == "before")
    return [*cells, Cell("commit", "violation")]


def sample(cells: list[Cell], seed: str, count: int) -> list[Cell]:
    """Some cells, and one that ends the shop: a restart takes longer than all the others."""
    draw = random.Random(seed)
    ending = [it for it in cells if it.how.startswith("SIG")]
    return [*draw.sample([it for it in cells if it not in ending], count), draw.choice(ending)]
