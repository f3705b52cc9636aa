"""A cluster in a directory, which any release can serve.

The directory has `NAME.toml` and the data directory `NAME` for each node, and `pki` if the cluster is secure. The files name
default ports; the environment replaces those to listen on, and `Cluster` those of the peers."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from . import Json
from .processes import Service, get, ports, run

#: Offsets in a block of ports, as `hapax dev` has them.
CLIENT, PEER, MONITOR, API = 1, 11, 21, 31
#: This file exists until the cluster is founded.
UNFOUNDED = "unfounded"
#: A node without certificates must say so. The files of the releases do not.
OPEN = {"HAPAX_SECURITY_OPEN": "true"}


def write_configs(directory: Path, nodes: int, more: str = "", cluster_id: str = "6f1c0ddc5a2f4b6c9a1f2f0f5f1f7a10") -> None:
    """Writes the files of a new cluster with two shards."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / UNFOUNDED).touch()
    names = [f"node-{number}" for number in range(1, nodes + 1)]
    peers = "".join(
        f'\n[[cluster.nodes]]\nname = "{name}"\npeer = "127.0.0.1:{7400 + PEER + i}"\nclient = "127.0.0.1:{7400 + CLIENT + i}"\n'
        for i, name in enumerate(names)
    )
    for name in names:
        (directory / f"{name}.toml").write_text(
            f'[node]\nname = "{name}"\ndata_dir = "{name}"\n\n[cluster]\nid = "{cluster_id}"\nshards = 2\nfounding = "init"\n'
            f"{peers}\n{more}"
        )


class Cluster:
    """Running nodes."""

    def __init__(self, program: Path, directory: Path, base: int, running: ExitStack) -> None:
        self.program, self.directory, self.base = program, directory, base
        self.configs = sorted(directory.glob("node-?.toml"))
        self.admin = directory / "pki/admin" if (directory / "pki").exists() else None
        self.seeds = ",".join(f"127.0.0.1:{base + CLIENT + i}" for i in range(len(self.configs)))
        self.nodes: list[Service] = []
        self._running = running

    def _start(self, i: int, program: Path, env: Mapping[str, str]) -> Service:
        def moved(address: re.Match[str]) -> str:
            kind, offset = address[1], {"peer": PEER, "client": CLIENT}[address[1]]
            return f'{kind} = "127.0.0.1:{self.base + offset + next(positions[kind])}"'

        positions = {kind: iter(range(len(self.configs))) for kind in ("peer", "client")}
        config = self.configs[i]
        config.write_text(re.sub(r'(?m)^(peer|client) = ".*"', moved, config.read_text()))
        offsets = {"NODE_CLIENT": CLIENT, "NODE_PEER": PEER, "HTTP": MONITOR, "API": API}
        listens = {f"HAPAX_{port}_LISTEN": f"127.0.0.1:{self.base + offset + i}" for port, offset in offsets.items()}
        env = {**({} if self.admin else OPEN), **listens, **env}
        return self._running.enter_context(Service(program, "server", config, self.base + MONITOR + i, env))

    def roll(self, program: Path, env: Mapping[str, str]) -> None:
        """Restarts one node after another with a program, as in an upgrade."""
        for i in range(len(self.nodes)):
            self.nodes[i].stop()
            self.nodes[i] = self._start(i, program, env)
            self.wait_until_ready()

    def wait_until_ready(self) -> None:
        for node in self.nodes:
            node.wait_until_ready(self.admin)

    @property
    def env(self) -> dict[str, str]:
        """How the command line, the SDKs and the fixture programs find the cluster."""
        scheme = "https" if self.admin else "http"
        return {
            "HAPAX_CLUSTER": self.seeds,
            "HAPAX_NODES": f"{scheme}://127.0.0.1:{self.base + API}",
            "MONITOR": f"{scheme}://127.0.0.1:{self.base + MONITOR}",
            **({"HAPAX_SECURITY_DIR": str(self.admin)} if self.admin else {}),
        }

    def ask(self, *arguments: str | Path) -> Json:
        """What a command prints with `--json`, whatever its exit status."""
        ran = run(self.program, "--json", "--timeout=60s", *arguments, cwd=self.directory, env=self.env, check=False)
        assert ran.stdout.startswith("{"), f"{arguments}: {ran.stdout}{ran.stderr}"
        return json.loads(ran.stdout)

    def expect(self, reply: str, *arguments: str | Path) -> Json:
        answer = self.ask(*arguments)
        assert answer["reply"] == reply, f"{arguments}: {answer}"
        return answer

    def metrics(self, i: int = 0) -> str:
        return get(self.base + MONITOR + i, "/metrics", self.admin)[1]

    def gauges(self, name: str, i: int = 0) -> list[float]:
        """The value of each series of a metric."""
        return [float(value) for value in re.findall(rf"(?m)^{name}(?:\{{.*\}})? (\S+)$", self.metrics(i))]

    def stop(self) -> None:
        for node in self.nodes:
            node.stop()


@contextmanager
def serving(program: Path, directory: Path, env: Mapping[str, str] | None = None) -> Iterator[Cluster]:
    """Starts all nodes of a directory, and waits until they are ready. Founds the cluster at its first start."""
    with ports() as base, ExitStack() as running:
        cluster = Cluster(program, directory, base, running)
        for i in range(len(cluster.configs)):
            cluster.nodes.append(cluster._start(i, program, env or {}))
        if (directory / UNFOUNDED).exists():
            run(program, "init", "--timeout=60s", env=cluster.env)
            (directory / UNFOUNDED).unlink()
        cluster.wait_until_ready()
        yield cluster
