"""The rows of `execute` and of flows. A caller is a process that gets its load as JSON, and prints its figures.

Go, Java and Rust have no peer that runs here. Their floor is one Redis, asked from Rust, with a write for each call to Hapax.
In Rust, only the result is large."""

import json
import sys
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path

from stand import HERE, LINES, Build, Figure, Row, Stand, sized

STEPS = 4
LINE_BYTES = 90
#: Until the compiler of each has done most of its work.
WARM_UP_S = {"Python": 0.5, "Node": 3, "Go": 0.5, "Java": 8, "Rust": 0.5}


@dataclass(frozen=True)
class Load:
    """`lines` is the size of the order that is request and result. With `steps`, it is a flow. A typed order is of classes."""

    language: str
    callers: int
    lines: int = 0
    steps: int = 0
    is_async: bool = False
    is_typed: bool = False

    @property
    def name(self) -> str:
        kind = "caller" if self.callers == 1 else "threads" if self.language == "Python" and not self.is_async else "callers"
        shape = ", asyncio" * self.is_async + ", dataclasses" * self.is_typed + f", a flow of {self.steps} steps" * bool(self.steps)
        return sized(f"{self.language}, {self.callers} {kind}{shape}", self.lines)


LOADS = [
    Load("Python", 1), Load("Python", 16), Load("Python", 64, is_async=True), Load("Python", 16, LINES),
    Load("Python", 16, LINES, is_typed=True), Load("Python", 16, steps=STEPS), Load("Python", 16, LINES, STEPS),
    *(Load(language, *shape) for language in ("Node", "Go", "Java") for shape in ((1,), (64,), (64, LINES), (64, 0, STEPS))),
    Load("Rust", 1), Load("Rust", 64), Load("Rust", 512), Load("Rust", 64, LINES),
]


def _call(stand: Stand, load: Load, command: list[str], store: str, address: str, sdk: Path) -> Figure:
    given = {**asdict(load), "store": store, "address": address, "sdk": str(sdk), "seconds": stand.seconds,
             "warm_up": WARM_UP_S[load.language]}
    return stand.run(*command, json.dumps(given), env={"PYTHONPATH": str(sdk), "HAPAX_NODES": address}).reported()


def _script(stand: Stand, load: Load) -> list[str]:
    return [sys.executable, str(HERE / "callers.py")] if load.language == "Python" else ["node", str(stand.work / "callers.mjs")]


def from_rust(load: Load, store: str, build: Build) -> Figure:
    stand, report = build.stand, build.stand.new_path("peers.json")
    stand.run(Path(build.program).with_name("hapax-bench"), "peers", "--execute", "--replays", 0, "--only", store, "--rounds", 1,
              "--workers", load.callers, "--value-bytes", max(256, LINE_BYTES * load.lines), "--seconds", stand.seconds,
              "--warm-up", WARM_UP_S["Rust"], "--dir", report.parent, "--json", report)
    [point] = json.loads(report.read_text())["curves"][0]["points"]
    return Figure(point["executions_per_s"] * 2 / (2 + load.steps))


def _ours(load: Load, build: Build) -> Figure:
    if load.language == "Rust":
        return from_rust(load, "hapax", build)
    command, sdk = _script(build.stand, load), build.sdk / ("python" if load.language == "Python" else "typescript")
    if load.language == "Go":
        command = [build.go_program(HERE / "go", "./flow" if load.steps else "./execute")]
    elif load.language == "Java":
        command = build.java_program("Flows" if load.steps else "Executions")
    with build.nodes() as nodes:
        return _call(build.stand, load, command, "Hapax", nodes.http, sdk)


def _peer(stand: Stand, load: Load, store: str) -> Figure:
    if store == "Powertools":
        stand.run("redis-cli", "-p", stand.redis, "flushall")
    else:
        stand.run("psql", "--no-psqlrc", stand.postgresql, "--command=drop schema if exists dbos, of_node cascade")
    address = stand.postgresql if store == "DBOS" else f"redis://127.0.0.1:{stand.redis}"
    return _call(stand, load, _script(stand, load), store, address, HERE)


def rows(stand: Stand, own: Build) -> list[Row]:
    """Powertools has neither flows nor coroutines, so threads stand in for tasks."""
    found = []
    for load in (replace(it, lines=stand.scaled(it.lines)) for it in LOADS):
        stores = ["Powertools"] * (not load.steps) + ["DBOS"] * bool(load.steps or (load.lines and load.language == "Python"))
        peers = {store: partial(_peer, stand, load, store) for store in stores}
        if load.language not in ("Python", "Node"):
            peers = {"Redis": partial(from_rust, load, "redis", own)}
        found.append(Row(load.name, partial(_ours, load), peers))
    return found
