"""What the rows share: the builds, the peers' servers, and how a process is measured. Each server starts at its first use."""

import contextlib
import hashlib
import json
import math
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from fixture import API_OFFSET, cluster, neutral_environment
from harness.processes import Server, free_ports
from harness.servers import postgresql

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parents[1]
NODES = 3
#: The lines of a large order, which has 36 kB as JSON.
LINES = 400


class Figure(NamedTuple):
    rate: float
    processor_us: float = math.nan
    peak_mib: float = math.nan


@dataclass(frozen=True)
class Row:
    name: str
    ours: Callable[[Build], Figure]
    peers: Mapping[str, Callable[[], Figure]]


@dataclass(frozen=True)
class Ran:
    """A process that has ended well."""

    output: Path
    seconds: float
    processor_seconds: float
    peak_mib: float

    def per(self, count: int) -> Figure:
        return Figure(count / self.seconds, 1e6 * self.processor_seconds / count, self.peak_mib)

    def reported(self) -> Figure:
        """The figures in its last line, which leave out its start and its warm-up."""
        figure = Figure(**json.loads(self.output.read_text().splitlines()[-1]), peak_mib=self.peak_mib)
        if not figure.rate:
            raise SystemExit("no call has ended in the measured time: give more --seconds")
        return figure


@dataclass
class Stand:
    work: Path
    directory: Path
    running: contextlib.ExitStack
    seconds: float
    scale: float

    def scaled(self, size: int) -> int:
        return math.ceil(size * self.scale)

    def new_path(self, name: str) -> Path:
        return Path(tempfile.mkdtemp(dir=self.directory), name)

    def run(self, *command: object, env: Mapping[str, str] | None = None) -> Ran:
        """Its output stays until the next one runs. GNU time stands between, since a child inherits its parent's peak."""
        output, used, began = self.directory / "output", self.directory / "used", time.perf_counter()
        with output.open("wb") as file:
            ran = subprocess.run(["time", "--format=%U %S %M", f"--output={used}", *map(str, command)], stdin=subprocess.DEVNULL,
                                 stdout=file, stderr=subprocess.PIPE, env={**neutral_environment(), **(env or {})})
        seconds = time.perf_counter() - began
        if ran.returncode:
            raise SystemExit(f"{command[0]} has failed:\n{ran.stderr.decode(errors='replace')[-3000:]}")
        user, system, kib = map(float, used.read_text().split())
        return Ran(output, seconds, user + system, kib / 1024)

    @contextlib.contextmanager
    def serving(self, command: Sequence[str], env: Mapping[str, str], port: int | None = None) -> Iterator[Server]:
        with Server(command, env, self.new_path("server"), port) as server:
            server.wait()
            yield server

    @cached_property
    def redis(self) -> int:
        """Its port."""
        port, data = free_ports(), str(self.new_path("").absolute())
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", data, "--save", "", "--appendonly", "yes",
                   "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"]
        return self.running.enter_context(self.serving(command, {}, port)).port

    @cached_property
    def postgresql(self) -> str:
        address = self.running.enter_context(postgresql(self.directory, syncs=True))["POSTGRESQL"]
        return address.removeprefix("jdbc:").removesuffix("?user=test").replace("//", "//test@")


class Nodes(NamedTuple):
    directory: Path
    base_port: int

    @property
    def native(self) -> str:
        return ",".join(f"127.0.0.1:{self.base_port + 1 + node}" for node in range(NODES))

    @property
    def http(self) -> str:
        return ",".join(f"http://127.0.0.1:{self.base_port + API_OFFSET + node}" for node in range(NODES))


class Build:
    """A program, and the checkout with its SDKs."""

    def __init__(self, stand: Stand, checkout: Path, program: str) -> None:
        self.stand, self.program, self.sdk = stand, program, checkout / "src/sdk"
        self._work = stand.work / "builds" / hashlib.sha256(bytes(checkout)).hexdigest()[:12]
        self._prepared: set[tuple[str, str]] = set()

    @contextlib.contextmanager
    def nodes(self) -> Iterator[Nodes]:
        """A new cluster, so that no row pays for the records of another."""
        directory = self.stand.new_path("nodes")
        try:
            with cluster(self.program, directory, count=NODES) as base_port:
                yield Nodes(directory, base_port)
        finally:
            shutil.rmtree(directory, ignore_errors=True)

    def prepared(self, language: str, task: str = "prepare") -> Path:
        """The directory in which this task of an SDK has run."""
        (work := self._work / language).mkdir(parents=True, exist_ok=True)
        if (language, task) not in self._prepared:
            self.stand.run(self.sdk / language / "tasks", work, task)
            self._prepared.add((language, task))
        return work

    def consumer_task(self, language: str, *task: str) -> list[str]:
        return [str(self.sdk / language / "tasks"), str(self.prepared(language, "prepare-consumers")), *task]

    def java_program(self, name: str) -> list[str]:
        """Only the service needs libraries."""
        work, classes = self.prepared("java"), self.stand.new_path("classes")
        path = f"{self.sdk}/java/target/hapax.jar" + f":{(work / 'classpath').read_text()}" * (name == "Servlets")
        self.stand.run("javac", "-cp", path, "-sourcepath", f"{HERE}/java:{CHECKOUT}/src/sdk/java/examples", "-d", classes,
                       HERE / f"java/{name}.java")
        return ["java", "-cp", f"{path}:{classes}", name]

    def go_program(self, module: Path, package: str) -> str:
        """Built with this SDK, and without the race detector of its tasks."""
        self._work.mkdir(parents=True, exist_ok=True)
        program, workspace = self._work / f"go-{module.name}-{Path(package).name}", self._work / "go.work"
        workspace.write_text(f"go 1.27\nuse {json.dumps(str(HERE / 'go'))}\nreplace hapax => {json.dumps(str(self.sdk / 'go'))}\n")
        env = {"GOWORK": str(workspace) if module == HERE / "go" else "off", "CGO_ENABLED": "0"}
        self.stand.run("go", "-C", module, "build", "-buildvcs=false", "-o", program, package, env=env)
        return str(program)


def peak_mib(process: int) -> float:
    """Of a running process and its children."""
    children = Path(f"/proc/{process}/task/{process}/children").read_text().split()
    own = Path(f"/proc/{process}/status").read_text().partition("VmHWM:")[2].split()[0]
    return int(own) / 1024 + sum(peak_mib(int(child)) for child in children)


def sized(name: str, lines: int) -> str:
    return f"{name}, {lines} lines" if lines else name
