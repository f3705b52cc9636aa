"""Times each row with three nodes of Hapax, and in turn with its peers or its floor. Every store syncs each write.

The columns are the rate, the caller's processor time for one, its peak memory, and the ratio to the best peer."""

import argparse
import contextlib
import math
import re
import signal
import statistics
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

import commands
import consumers
import sdks
import services
from fixture import find_program
from stand import CHECKOUT, Build, Figure, Row, Stand


def median(figures: Sequence[Figure]) -> Figure:
    return Figure(*map(statistics.median, zip(*figures, strict=True)))


def cells(figure: Figure) -> str:
    return " | ".join("" if math.isnan(it) else f"{it:,.0f}" if it >= 10 else f"{it:.1f}" for it in figure)


def line(row: Row, builds: Sequence[Build], rounds: int) -> str:
    """A build that is compared may lack a feature, which leaves its cells empty."""
    ours: dict[Build, list[Figure]] = {build: [] for build in builds}
    peers: dict[str, list[Figure]] = {name: [] for name in row.peers}
    for _ in range(rounds):
        for build in list(ours):
            try:
                ours[build].append(row.ours(build))
            except (SystemExit, OSError) as error:
                print(f"{row.name}, with {build.program}: {error}", file=sys.stderr)
                if build is builds[-1]:
                    raise SystemExit(1) from None
                del ours[build]
        for name, measure in row.peers.items():
            peers[name].append(measure())

    name, best = max(((name, median(figures)) for name, figures in peers.items()), key=lambda it: it[1].rate)
    own = [f"{cells(it := median(ours[build]))} | {it.rate / best.rate:.2f}" if build in ours else " | | |" for build in builds]
    return f"| {row.name} | {' | '.join(own)} | {name} | {cells(best)} |"


def parser() -> argparse.ArgumentParser:
    it = argparse.ArgumentParser(prog="run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    it.add_argument("work", type=Path, metavar="WORKDIR")
    it.add_argument("program", metavar="PROGRAM", help="the program `hapax`; beside it `hapax-bench`, with the feature `peers`")
    it.add_argument("--beside", nargs=2, action="append", default=[], metavar=("CHECKOUT", "PROGRAM"),
                    help="another build, with its SDKs; its columns come first")
    it.add_argument("--only", type=re.compile, default="", metavar="PATTERN", help="the rows whose names match")
    it.add_argument("--list", action="store_true", help="only print the names of the rows")
    it.add_argument("--scale", type=float, default=1, help="multiplies the sizes of all inputs (default: %(default)s)")
    it.add_argument("--seconds", type=float, default=3, help="for each store in each round (default: %(default)s)")
    it.add_argument("--rounds", type=int, default=3, help="a figure is their median (default: %(default)s)")
    return it


def main() -> None:
    arguments = parser().parse_args()
    if not all(0 < it < math.inf for it in (arguments.seconds, arguments.rounds, arguments.scale)):
        parser().error("--seconds, --rounds and --scale must be more than 0")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # A SystemExit would pass for the failure of one build.

    with tempfile.TemporaryDirectory(prefix="hapax-interfaces-") as directory, contextlib.ExitStack() as running:
        stand = Stand(arguments.work, Path(directory), running, arguments.seconds, arguments.scale)
        builds = [Build(stand, Path(checkout).resolve(), find_program(program))
                  for checkout, program in [*arguments.beside, (CHECKOUT, arguments.program)]]
        groups = [module.rows(stand, builds[-1]) for module in (sdks, services, consumers, commands)]
        rows = [row for group in groups for row in group if arguments.only.search(row.name)]
        if not rows:
            parser().error("no row matches; --list prints their names")
        if arguments.list:
            print(*(row.name for row in rows), sep="\n")
            return

        print(f"| |{' a second | µs | MiB | ratio |' * len(builds)} the best peer | a second | µs | MiB |")
        print(f"|---|{'---:|' * 4 * len(builds)}---|{'---:|' * 3}")
        for row in rows:
            print(line(row, builds, arguments.rounds), flush=True)


if __name__ == "__main__":
    main()
