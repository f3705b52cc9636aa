"""Which node a call asks next. Nodes are numbered from 0.

Each call makes its own rounds over the nodes, so concurrent calls cannot send each other back to a node that failed. They share
only the node to begin with. There is no lock, which a fork could inherit while it is held: a lost update costs one try.

A node's hint at the leader moves that node too: only to a configured node that has not just failed, and only now and then."""

import contextlib
import enum
from collections.abc import Sequence
from typing import Final
from urllib.parse import SplitResult

from ._clock import now

_FAILED_BACKOFF_S: Final = 10.0
_HINT_INTERVAL_S: Final = 10.0


class Failure(enum.Enum):
    """Why a try gave no answer."""

    #: The node said that it cannot serve now, as during an election.
    BUSY = enum.auto()
    #: The connection was refused or broke.
    BROKEN = enum.auto()
    #: The time for the try ran out.
    SILENT = enum.auto()


class Preference:
    """The node with which a client's calls begin."""

    def __init__(self, count: int) -> None:
        self.count, self.node = count, 0
        self._hints_from = float("-inf")
        self._avoided_until = [float("-inf")] * count

    def avoid(self, node: int) -> None:
        """Ignores hints at this node for a while."""
        self._avoided_until[node] = now() + _FAILED_BACKOFF_S

    def hint(self, leader: int) -> None:
        """A node has named the leader."""
        if leader != self.node and now() >= max(self._hints_from, self._avoided_until[leader]):
            self.node, self._hints_from = leader, now() + _HINT_INTERVAL_S


class Rounds:
    """The tries of one call. `node` is the one to ask now."""

    def __init__(self, preference: Preference) -> None:
        self.node = preference.node
        self.is_first_round = True
        self._preference = preference
        self._tried: dict[int, Failure] = {}

    def answered(self, leader: int | None = None) -> None:
        """Later calls begin with the leader that this node names; else with this node, unless the preferred one is untried."""
        if self._preference.node in self._tried:
            self._preference.node = self.node
        if leader is not None:
            self._preference.hint(leader)

    def failed(self, failure: Failure) -> None:
        """Moves on to the next node."""
        count = self._preference.count
        self._preference.avoid(self.node)
        if self._preference.node == self.node:
            self._preference.node = (self.node + 1) % count
        self._tried[self.node] = failure
        if len(self._tried) == count:
            # A node that is busy will serve soon; waiting for a silent one again would use up the call's time.
            is_any_busy = Failure.BUSY in self._tried.values()
            self._tried = {node: it for node, it in self._tried.items() if it is Failure.SILENT and is_any_busy}
            self.is_first_round = False
        self.node = next(node for step in range(1, count + 1) if (node := (self.node + step) % count) not in self._tried)


def numbers_by_address(nodes: Sequence[SplitResult]) -> dict[str, int]:
    """The number of each node by `host:port` in lower case, as a hint names it."""
    numbers: dict[str, int] = {}
    for number, node in enumerate(nodes):
        host = f"[{node.hostname}]" if ":" in (node.hostname or "") else node.hostname
        with contextlib.suppress(ValueError):  # An invalid port fails only the calls to that node.
            numbers.setdefault(f"{host}:{node.port or (443 if node.scheme == 'https' else 80)}", number)
    return numbers
