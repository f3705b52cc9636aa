"""The greatest `Hapax-Rank` that a client has seen of each cluster.

Every request echoes them, so that a cluster that a restore has replaced refuses it."""

import re
from typing import Final

RANK_HEADER: Final = "Hapax-Rank"

_RANK: Final = re.compile(r"([0-9a-f]{32})\.[0-9a-f]{16}")
_CLUSTERS_MAX: Final = 8


class Ranks:
    """Threads share it without a lock, which a fork could inherit while it is held."""

    def __init__(self) -> None:
        self._by_cluster: dict[str, set[str]] = {}

    def note(self, rank: str | None) -> None:
        """Takes the header of an answer."""
        match = _RANK.fullmatch(rank) if rank else None
        if match and (match[1] in self._by_cluster or len(self._by_cluster) < _CLUSTERS_MAX):
            # A rank never falls: a thread removes only values below one that is there.
            seen = self._by_cluster.setdefault(match[1], {match[0]})
            seen.add(match[0])
            seen.difference_update(sorted(seen.copy())[:-1])

    def headers(self) -> dict[str, str]:
        """The header for a request, if there is one."""
        if not self._by_cluster:
            return {}
        clusters = list(self._by_cluster.copy().values())[:_CLUSTERS_MAX]  # Threads may pass the limit together.
        return {RANK_HEADER: ",".join(max(seen.copy()) for seen in clusters)}
