"""A node's records, caught in the states through which a directory passes. `make/states.py` writes them.

held-at-4    killed under a hold at protocol 4: rows without windows, and commands of format 3
converting   killed with a part of those rows moved into windows
splitting    killed while two shards become four
split        a backup after that, which has the second format of a manifest
lagging      another node, killed while log time is a day behind: `clocks.held`, and a `backup` with that lag
"""

import json
import urllib.request

from . import Json
from .cluster import Cluster
from .stored import FINGERPRINT, TENANT, observe

FILLER = "orders.ship"
FILLER_KEYS = [f"order-{number}" for number in range(300)]
#: In `lagging` this key was completed during the lag, with a retention of an hour.
RECENT = ("payments.refund", "recent", "--tenant", TENANT)


def filler_result(key: str) -> str:
    return f"{key} was shipped. " * 240


def lost_filler(cluster: Cluster) -> list[Json]:
    """Retries each of the records that fill the windows. Returns the answers that are not their replay."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    wrong = []
    for key in FILLER_KEYS:
        body = json.dumps({"tenant": TENANT, "operation": FILLER, "key": key, "fingerprint": FINGERPRINT}).encode()
        with opener.open(
            urllib.request.Request(f"{cluster.env['HAPAX_NODES']}/v1/claim", body, {"Content-Type": "application/json"})
        ) as it:
            answer = json.load(it)
        if (answer["reply"], answer.get("result")) != ("replayed", filler_result(key)):
            wrong.append((key, answer))
    return wrong


def observe_anywhere(cluster: Cluster) -> dict[str, Json]:
    """Like `observe`, without the shard of each record."""
    found = observe(cluster)
    for steps in found.values():
        steps["list"].pop("shard", None)
    return found
