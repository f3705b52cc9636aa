"""Which node a call asks next. Nodes are numbered from 0.

Each call makes its own rounds over the nodes, so concurrent calls cannot send each other back to a node that failed. They share
only the node to begin with. There is no lock, which a fork could inherit while it is held: a lost update costs one try."""

import enum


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


class Rounds:
    """The tries of one call. `node` is the one to ask now."""

    def __init__(self, preference: Preference) -> None:
        self.node = preference.node
        self.is_first_round = True
        self._preference = preference
        self._tried: dict[int, Failure] = {}

    def answered(self) -> None:
        """Later calls begin with this node, unless the preferred one is still untried."""
        if self._preference.node in self._tried:
            self._preference.node = self.node

    def failed(self, failure: Failure) -> None:
        """Moves on to the next node."""
        count = self._preference.count
        if self._preference.node == self.node:
            self._preference.node = (self.node + 1) % count
        self._tried[self.node] = failure
        if len(self._tried) == count:
            # A node that is busy will serve soon; waiting for a silent one again would use up the call's time.
            is_any_busy = Failure.BUSY in self._tried.values()
            self._tried = {node: it for node, it in self._tried.items() if it is Failure.SILENT and is_any_busy}
            self.is_first_round = False
        self.node = next(node for step in range(1, count + 1) if (node := (self.node + step) % count) not in self._tried)
