"""Starts three nodes, one Redis and one PostgreSQL, which all sync each write. Gives each row's load to each store in turn.

A caller is a process that gets its load as JSON, and prints its executions a second and its processor time for one."""

import argparse
import contextlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from fixture import API_OFFSET, cluster
from harness.processes import Server, free_ports
from harness.servers import postgresql

HERE = Path(__file__).resolve().parent
NODES = 3
SDK_DIRS = {"Python": "python", "Node": "typescript"}


@dataclass(frozen=True)
class Row:
    """`lines` is the size of the order that is request and result. With `steps`, it is a flow."""

    language: str
    callers: int
    lines: int = 0
    steps: int = 0
    is_async: bool = False

    @property
    def name(self) -> str:
        kind = "caller" if self.callers == 1 else "tasks" if self.is_async or self.language == "Node" else "threads"
        shape = f", {self.lines} lines" * bool(self.lines) + f", a flow of {self.steps} steps" * bool(self.steps)
        return f"{self.language}, {self.callers} {kind}{shape}"

    @property
    def peers(self) -> list[str]:
        """Powertools has neither flows nor coroutines, so threads stand in for tasks."""
        return ["Powertools"] * (not self.steps) + ["DBOS"] * (self.language == "Python" and bool(self.lines or self.steps))


ROWS = [
    Row("Python", 1), Row("Python", 16), Row("Python", 64, is_async=True), Row("Python", 16, lines=400),
    Row("Python", 16, steps=4), Row("Node", 1), Row("Node", 64), Row("Node", 64, lines=400),
]


@dataclass(frozen=True)
class Figure:
    rate: float
    processor_us: float


@contextlib.contextmanager
def stores(program: str) -> Iterator[dict[str, str]]:
    """The address of each."""
    with tempfile.TemporaryDirectory(prefix="hapax-sdks-") as name, contextlib.ExitStack() as running:
        directory, port = Path(name), free_ports()
        base = running.enter_context(cluster(program, directory / "hapax", count=NODES))
        redis = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", str(directory / "redis"), "--save", "",
                 "--appendonly", "yes", "--appendfsync", "always"]
        running.enter_context(Server(redis, {}, directory / "redis", port)).wait()
        database = running.enter_context(postgresql(directory, syncs=True))["POSTGRESQL"]
        yield {
            "Hapax": ",".join(f"http://127.0.0.1:{base + API_OFFSET + node}" for node in range(NODES)),
            "Powertools": f"redis://127.0.0.1:{port}",
            "DBOS": database.removeprefix("jdbc:").removesuffix("?user=test").replace("//", "//test@"),
        }


def measure(row: Row, store: str, address: str, sdks: Path, arguments: argparse.Namespace) -> Figure:
    sdk = str(sdks.resolve() / SDK_DIRS[row.language])
    load = {**asdict(row), "store": store, "address": address, "sdk": sdk, "seconds": arguments.seconds, "warm_up": 1}
    command = [sys.executable, HERE / "callers.py"] if row.language == "Python" else ["node", arguments.work / "callers.mjs"]
    ran = subprocess.run([*command, json.dumps(load)], env={**os.environ, "PYTHONPATH": sdk}, capture_output=True, text=True)
    if ran.returncode:
        raise SystemExit(f"{row.name}, with {store}:\n{ran.stderr[-3000:]}")
    return Figure(**json.loads(ran.stdout.splitlines()[-1]))


def line(row: Row, addresses: dict[str, str], arguments: argparse.Namespace) -> str:
    sides = [("Hapax", sdks) for sdks in arguments.sdks] + [(peer, HERE) for peer in row.peers]
    rounds = [[measure(row, store, addresses[store], sdks, arguments) for store, sdks in sides] for _ in range(arguments.rounds)]
    figures = [Figure(statistics.median(it.rate for it in own), statistics.median(it.processor_us for it in own))
               for own in zip(*rounds, strict=True)]

    ours = figures[:len(arguments.sdks)]
    peer, best = max(zip(row.peers, figures[len(ours):], strict=True), key=lambda it: it[1].rate)
    cells = [f"{it.rate:,.0f} | {it.processor_us:,.0f} | {it.rate / best.rate:.2f}" for it in ours]
    return f"| {row.name} | {' | '.join(cells)} | {best.rate:,.0f}, {peer} | {best.processor_us:,.0f} |"


def main() -> None:
    parser = argparse.ArgumentParser(prog="run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("work", type=Path, metavar="WORKDIR")
    parser.add_argument("program", metavar="PROGRAM", help="the program `hapax`")
    parser.add_argument("--sdks", type=Path, nargs="+", default=[HERE.parents[1] / "src/sdk"], metavar="DIR",
                        help="the directories `src/sdk` of the checkouts to compare (default: that of this one)")
    parser.add_argument("--only", type=re.compile, default="", metavar="PATTERN", help="the rows whose names match")
    parser.add_argument("--seconds", type=float, default=3, help="for each store in each round (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="a figure is their median (default: %(default)s)")
    arguments = parser.parse_args()
    rows = [row for row in ROWS if arguments.only.search(row.name)]
    if not rows:
        parser.error(f"no row matches; there are: {'; '.join(row.name for row in ROWS)}")
    if arguments.seconds <= 0 or arguments.rounds < 1:
        parser.error("--seconds and --rounds must be more than 0")

    with stores(arguments.program) as addresses:
        print(f"| executions a second |{' Hapax | µs | ratio |' * len(arguments.sdks)} the best peer | µs |")
        print("|---|" + "---:|" * (3 * len(arguments.sdks) + 2))
        for row in rows:
            print(line(row, addresses, arguments), flush=True)


if __name__ == "__main__":
    main()
