"""Three regions of one node each, and what a program answers about a region route with an open gap and a conflict.

In the archive `eu` is the home, `ap` the witness, and `us` the failed home. The keys:

    copied       ran once, and is in both data regions
    twice        ran in both, in an earlier gap: the conflict
    doubted      ran in the open gap; its retry in `eu` is in doubt
    dated        ran in the open gap, and has had no retry
    undated      ran in the open gap, and again in `eu`
"""

import json
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path

from . import Json
from .cluster import Cluster, serving
from .processes import TIMEOUT_S, ports, run, until
from .shapes import shape
from .stored import FINGERPRINT, OPERATION, TENANT, fixed_date, lasting, restored_from, unpacked

CHANGE_BACKOFF_S = 0.3
NAMES = ("eu", "us", "ap")
KEYS = ("copied", "twice", "doubted", "dated", "undated")
#: The members of a region route that do not depend on when it is read.
ROUTE_MEMBERS = ("route", "role", "home", "standby", "witness", "settings", "is_forced", "has_lost_votes")


@dataclass(frozen=True)
class Regions:
    program: Path
    directory: Path
    env: Mapping[str, str]

    def serving(self, name: str) -> AbstractContextManager[Cluster]:
        return serving(self.program, self.directory / name, self.env)


@contextmanager
def linked(program: Path, directory: Path, env: Mapping[str, str]) -> Iterator[Regions]:
    """Gives each region a free region port. In the files, a comment after such an address names its region."""
    with ports() as base:
        for config in directory.glob("*/node-1.toml"):
            config.write_text(re.sub(r'\d+(?="]? # (\w+))', lambda it: str(base + NAMES.index(it[1])), config.read_text()))
        yield Regions(program, directory, env)


def route(cluster: Cluster) -> Json:
    status = cluster.ask("region", "status")
    assert status.get("routes"), status
    return status["routes"][0]


def claim(cluster: Cluster, key: str, *more: str) -> Json:
    return cluster.ask("claim", OPERATION, key, "--tenant", TENANT, "--fingerprint", FINGERPRINT, *more)


def change(cluster: Cluster, *command: str) -> Json:
    """Repeats a command of `hapax region` until the regions are ready for it. Returns its answer."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        ran = run(cluster.program, "--json", "region", *command, env=cluster.env, check=time.monotonic() > deadline)
        if ran.returncode == 0:
            return json.loads(ran.stdout)
        time.sleep(CHANGE_BACKOFF_S)


class Observer:
    """Takes the archive through the rest of its failover. Collects the answers, and their shapes."""

    def __init__(self, first_sent: str) -> None:
        self.first_sent = first_sent
        self.answers: dict[str, Json] = {}
        self.lines: set[str] = set()

    def ask(self, cluster: Cluster, name: str, *command: str) -> Json:
        answer = cluster.ask("region", *command)
        self.lines.update(shape(f"region {name}\t", answer))
        return answer

    def note(self, cluster: Cluster, stage: str, conflicts: int) -> None:
        """Notes the region route, its conflicts with their results, and the answer to a retry of each key."""
        until(f"{stage}: the home to serve", lambda: route(cluster)["is_serving"])
        copied = claim(cluster, "copied")
        assert copied["reply"] == "replayed", f"{stage}: {copied}"

        until(f"{stage}: {conflicts} conflicts", lambda: route(cluster)["conflicts"] == conflicts)
        status = self.ask(cluster, stage, "status")["routes"][0]
        self.answers[f"{stage}: route"] = {name: status[name] for name in (*ROUTE_MEMBERS, "gap_end_ms")}
        for row in self.ask(cluster, f"{stage}-conflicts", "conflicts", TENANT)["conflicts"]:
            other = (TENANT, OPERATION, row["key"], "--token", row["others"][0]["token"])
            self.answers[f"{stage}: conflict {row['key']}"] = [row, self.ask(cluster, "result", "result", *other)]
        for key in KEYS:
            answer = lasting(claim(cluster, key, "--first-sent", self.first_sent))
            is_new_doubt = key == "dated" and answer["reply"] == "in_doubt"
            self.answers[f"{stage}: claim {key}"] = {"reply": "in_doubt"} if is_new_doubt else answer

    def close_gap(self, home: Cluster) -> None:
        until("the gap to close", lambda: route(home)["gap_end_ms"] is None)
        self.note(home, "closed", conflicts=2)
        until("both votes", lambda: all(it["clock_skew_ms"] is not None for it in route(home)["voters"]))

    def hand_back(self, eu: Cluster, us: Cluster) -> None:
        token = self.answers["open: conflict twice"][0]["others"][0]["token"]
        self.ask(eu, "ack", "ack", TENANT, OPERATION, "twice", "--token", token, "--reason", "refunded")
        self.lines.update(shape("region handover\t", change(eu, "handover", TENANT, "--to", "us")))
        self.note(us, "handed-over", conflicts=1)


def observe(program: Path, archive: Path) -> tuple[dict[str, Json], set[str]]:
    """Returns the answers and their shapes. The nodes resume a minute after they were killed, well within the `grace`."""
    with unpacked(archive) as directory, fixed_date(int((directory / "killed-s").read_text()) + 60) as env:
        # On the boot that wrote them, these files would carry log time past the fixed date, and so past every horizon.
        for file in directory.glob("*/node-1/clocks"):
            file.unlink()

        observer = Observer((directory / "first-sent-ms").read_text())
        with linked(program, directory, env) as regions, regions.serving("eu") as eu:
            until("the stored route", lambda: bool(eu.ask("region", "status").get("routes")))
            observer.answers["alone: end of the gap"] = route(eu)["gap_end_ms"]
            with regions.serving("ap"):
                observer.note(eu, "open", conflicts=1)
                with regions.serving("us") as us:
                    observer.close_gap(eu)
                    observer.hand_back(eu, us)

        # A restored home refuses the tenant until the route is removed, since the other region may be serving it.
        with restored_from(program, directory / "backup", "fjall", env) as copy, serving(program, copy, env) as cluster:
            get = ("get", OPERATION, "copied", "--tenant", TENANT, "--timeout=1s")
            observer.answers["restored: status of a get"] = run(program, *get, env=cluster.env, check=False).returncode
            observer.lines.update(shape("region remove\t", change(cluster, "route", "remove", TENANT, "--force")))
            for key in KEYS:
                observer.answers[f"restored: claim {key}"] = claim(cluster, key, "--first-sent", observer.first_sent)["reply"]
    return observer.answers, observer.lines
