"""PostgreSQL, Kafka, RabbitMQ and a secure node, on loopback: `python3 -m harness.servers NAME,... COMMAND...`.

Each yields the variables that name it, and the command runs with those."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from fixture import API_OFFSET, cluster, find_program

from .processes import Server, free_ports, until

RABBITMQ = Path("/usr/lib/rabbitmq/bin")  # The programs on the PATH would use the system's broker.
STOP_TIMEOUT_S = 30


@contextlib.contextmanager
def postgresql(directory: Path) -> Iterator[dict[str, str]]:
    found = next(Path("/usr/lib/postgresql").glob("*/bin/initdb"), None) or shutil.which("initdb")
    if not found:
        raise SystemExit("the tests need PostgreSQL: install the package postgresql")
    programs = Path(found).parent
    data = directory / "postgresql-data"
    data.mkdir()

    as_owner = []
    if os.geteuid() == 0:  # It refuses to run as root.
        as_owner = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
        directory.chmod(0o711)
        shutil.chown(data, "nobody")
    subprocess.run([*as_owner, f"{programs}/initdb", "--no-sync", "--auth=trust", "--username=test", str(data)],
                   cwd=data, check=True, stdout=subprocess.DEVNULL)

    port = free_ports()
    command = [*as_owner, f"{programs}/postgres", "-D", str(data), "-F", "-h", "127.0.0.1", "-p", str(port), "-k", ""]
    with Server(command, {}, directory / "postgresql", port) as server:
        try:
            server.wait()
            until("PostgreSQL", lambda: subprocess.call([programs / "pg_isready", "-qh", "127.0.0.1", "-p", str(port)]) == 0)
            yield {"POSTGRESQL": f"jdbc:postgresql://127.0.0.1:{port}/postgres?user=test"}
        finally:
            server.process.send_signal(signal.SIGINT)  # Its children have groups of their own.
            server.process.wait(STOP_TIMEOUT_S)


@contextlib.contextmanager
def kafka(directory: Path) -> Iterator[dict[str, str]]:
    classpath = directory / "kafka.classpath"
    subprocess.run(["mvn", "--batch-mode", "--quiet", "--file", Path(__file__).with_name("kafka"), "dependency:build-classpath",
                    f"-Dmdep.outputFile={classpath}"], check=True)
    java = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath.read_text()]

    port = free_ports(2)
    settings = {
        "process.roles": "broker,controller", "node.id": 1, "log.dirs": directory / "kafka-data",
        "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1}", "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{port + 1}", "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1,
    }
    config = directory / "kafka.properties"
    config.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "A" * 21 + "w", "-c", str(config)],
                   check=True, capture_output=True)

    with Server([*java, "kafka.Kafka", str(config)], {}, directory / "kafka", port) as server:
        server.wait()
        yield {"KAFKA": f"127.0.0.1:{port}"}


def rabbitmq_environment(directory: Path, port: int) -> dict[str, str]:
    """For the broker and its tools."""
    home = directory / "rabbitmq"
    settings = {
        "NODENAME": "test@localhost", "NODE_IP_ADDRESS": "127.0.0.1", "NODE_PORT": port, "DIST_PORT": port + 1,
        "MNESIA_BASE": home / "data", "LOG_BASE": home / "logs", "ENABLED_PLUGINS_FILE": home / "plugins",
        "CONFIG_FILE": home / "none", "CONF_ENV_FILE": home / "none",
    }
    return {
        "HOME": str(home), "ERL_EPMD_ADDRESS": "127.0.0.1", "ERL_EPMD_PORT": str(port + 2),
        "ERL_FLAGS": "+sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}",
        **{f"RABBITMQ_{name}": str(value) for name, value in settings.items()},
    }


@contextlib.contextmanager
def rabbitmq(directory: Path) -> Iterator[dict[str, str]]:
    if not RABBITMQ.exists():
        raise SystemExit("the tests need RabbitMQ: install the package rabbitmq-server")
    port = free_ports(3)
    env = rabbitmq_environment(directory, port)
    with Server(["epmd"], env, directory / "epmd", port + 2) as names:
        names.wait()
        with Server([f"{RABBITMQ}/rabbitmq-server"], env, directory / "rabbitmq", port) as server:
            server.wait()
            yield {"RABBITMQ": f"127.0.0.1:{port}"}


@contextlib.contextmanager
def secure_node(directory: Path) -> Iterator[dict[str, str]]:
    with cluster(find_program(), directory / "secure", "--secure") as base:
        yield {"SECURE_NODE": f"https://127.0.0.1:{base + API_OFFSET}", "SECURE_USER": str(directory / "secure/pki/dev")}


def main() -> int:
    servers = {"postgresql": postgresql, "kafka": kafka, "rabbitmq": rabbitmq, "secure-node": secure_node}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory(prefix="hapax-servers-") as directory, contextlib.ExitStack() as running:
        env = dict(os.environ)
        for name in sys.argv[1].split(","):
            env |= running.enter_context(servers[name](Path(directory)))
        return subprocess.call(sys.argv[2:], env=env)


if __name__ == "__main__":
    sys.exit(main())
