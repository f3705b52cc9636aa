"""The rows of the command line and the console, in records a second. Their peer is one PostgreSQL with the same rows."""

import contextlib
import json
import shutil
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from functools import cache, partial
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from fixture import cluster, neutral_environment
from harness.processes import until
from stand import NODES, Build, Figure, Nodes, Ran, Row, Stand

RECORDS = (20_000, 200_000)
OUTPUT_BYTES = (10, 100_000)
RUNS = 100
LISTED_MAX = 100_000
TABLE = "(merchant text, order_id text, created bigint, body text, response text, primary key (merchant, order_id))"


@cache
def _file(own: Build, count: int) -> Path:
    path, now = own.stand.new_path("rows.csv"), int(time.time())
    with path.open("w") as file:
        file.write("merchant,order_id,created,body,response\n")
        file.writelines(f'm{n % 1000},{n},{now - n % 3600},"{{""cents"":{n % 9999}}}",'
                        f'"{{""id"":""ch_{n:032}"",""status"":""succeeded""}}"\n' for n in range(count))
    return path


def _hapax(build: Build, nodes: Nodes, *arguments: object) -> Ran:
    return build.stand.run(build.program, "--cluster", nodes.native, *arguments)


def _fill(file: Path, build: Build, nodes: Nodes, state: str = "success") -> Ran:
    result = ("--result", "response") if state == "success" else ()
    return _hapax(build, nodes, "import", file, "--operation", "payments.charge", "--key", "{merchant}:{order_id}",
                  "--request", "body", "--completed-at", "created", "--state", state, *result)


@contextlib.contextmanager
def _filled(file: Path, build: Build, state: str = "success") -> Iterator[Nodes]:
    with build.nodes() as nodes:
        _fill(file, build, nodes, state)
        yield nodes


def _with_lines(ran: Ran, count: int) -> Figure:
    if (lines := ran.output.read_bytes().count(b"\n")) < count:
        raise SystemExit(f"it has written {lines} lines for {count} records")
    return ran.per(count)


def _import(file: Path, count: int, build: Build) -> Figure:
    with build.nodes() as nodes:
        return _fill(file, build, nodes).per(count)


def _export(file: Path, count: int, build: Build) -> Figure:
    with _filled(file, build) as nodes:
        return _with_lines(_hapax(build, nodes, "export"), count)


def _list(file: Path, count: int, build: Build) -> Figure:
    with _filled(file, build) as nodes:
        return _with_lines(_hapax(build, nodes, "list", "--limit", LISTED_MAX), min(count, LISTED_MAX))


def _backup(file: Path, count: int, build: Build) -> Figure:
    with _filled(file, build) as nodes:
        return _hapax(build, nodes, "backup", nodes.directory / "backup").per(count)


def _restore(file: Path, count: int, build: Build) -> Figure:
    """Into the first node; the others then copy from it."""
    directory = build.stand.new_path("nodes")
    with cluster(build.program, directory, count=NODES) as base_port:
        _fill(file, build, nodes := Nodes(directory, base_port))
        _hapax(build, nodes, "backup", directory / "backup")
    ran = build.stand.run(build.program, "restore", directory / "backup", "--config", directory / "node-1/config.toml",
                          "--set", f"node.data_dir={directory / 'restored'}")
    shutil.rmtree(directory)
    return ran.per(count)


def _split(file: Path, count: int, build: Build) -> Figure:
    with _filled(file, build) as nodes:
        began = time.perf_counter()
        _hapax(build, nodes, "cluster", "set", "--shards", 2 * NODES, "--wait")
        return Figure(count / (time.perf_counter() - began))


def _console(file: Path, count: int, build: Build) -> Figure:
    """Until it has shown the first screen of all, which are in doubt.

    A screen sorts the whole list, and the page asks for fewer than this would. So until then a filter hides them all."""
    with _filled(file, build, "in_doubt") as nodes:
        command, env = [build.program, "--cluster", nodes.native, "console"], neutral_environment()
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=env) as console:
            try:
                origin, _, token = next(console.stdout or iter(()), "").strip().partition("/#token=")

                def inbox(**query: int) -> Any:
                    ask = json.dumps({"ask": "inbox", "tab": "", "query": query, "offset": 0, "reload": False}).encode()
                    with urlopen(Request(f"{origin}/api", ask, {"Origin": origin, "Authorization": f"Bearer {token}"})) as response:
                        return json.load(response)["answer"]

                began = time.perf_counter()
                until("the list", lambda: inbox(older_ms=2**62)["all"] == count and inbox()["found"] == count)
                return Figure(count / (time.perf_counter() - began))
            finally:
                console.kill()


def _sql(stand: Stand, *commands: str) -> Ran:
    options = [f"--command={it}" for it in commands]
    return stand.run("psql", "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", stand.postgresql, *options)


def _in_postgresql(what: str, file: Path, count: int, stand: Stand) -> Figure:
    _sql(stand, "drop table if exists keys, other_keys", *(f"create table {it} {TABLE}" for it in ("keys", "other_keys")))
    copied = _sql(stand, f"\\copy keys from '{file}' csv header")
    if what == "import":
        return copied.per(count)
    if what == "split":
        half = "delete from keys where hashtext(order_id) & 1 = 0 returning *"
        return Figure(_sql(stand, f"with half as ({half}) insert into other_keys select * from half").per(count).rate)
    if what in ("backup", "restore"):
        dump = stand.directory / "dump"
        dumped = stand.run("pg_dump", "--format=custom", "--compress=0", "--table=keys", f"--file={dump}", stand.postgresql)
        return (dumped if what == "backup" else stand.run("pg_restore", "--clean", f"--dbname={stand.postgresql}", dump)).per(count)
    count = min(count, LISTED_MAX) if what == "list" else count
    columns = "*" if what == "export" else "merchant, order_id, created"
    return _with_lines(_sql(stand, f"copy (select {columns} from keys limit {count}) to stdout csv"), count)


def _in_shell(stand: Stand, once: str, *arguments: object) -> Figure:
    """`$key` is new for each run."""
    return stand.run("sh", "-ec", f'for n in $(seq {RUNS}); do key={uuid.uuid4()}-$n; {once}; done', "sh", *arguments).per(RUNS)


def _run(size: int, build: Build) -> Figure:
    with build.nodes() as nodes:
        once = f'"$1" --cluster "$2" run jobs.send $key -- head -c {size} /dev/zero'
        return _in_shell(build.stand, once, build.program, nodes.native)


def _run_with_redis(size: int, stand: Stand) -> Figure:
    redis = f"redis-cli -p {stand.redis}"
    return _in_shell(stand, f"{redis} set $key running nx px 30000; head -c {size} /dev/zero | {redis} -x set $key")


COMMANDS: dict[str, Callable[[Path, int, Build], Figure]] = {
    "import": _import, "export": _export, "list": _list, "backup": _backup, "restore": _restore, "split": _split,
    "console": _console,
}


def rows(stand: Stand, own: Build) -> list[Row]:
    def of_records(what: str, count: int) -> Row:
        return Row(f"{what}, {count:,} records", lambda build: COMMANDS[what](_file(own, count), count, build),
                   {"PostgreSQL": lambda: _in_postgresql(what, _file(own, count), count, stand)})

    runs = [Row(f"hapax run, {size:,} bytes of output", partial(_run, size), {"redis-cli": partial(_run_with_redis, size, stand)})
            for size in map(stand.scaled, OUTPUT_BYTES)]
    return runs + [of_records(what, stand.scaled(count)) for what in COMMANDS for count in RECORDS]
