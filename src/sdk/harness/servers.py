"""PostgreSQL, MariaDB, Kafka, RabbitMQ and a secure node, on loopback: `python3 -m harness.servers NAME,... COMMAND...`.

Each yields the variables that name it, and the command runs with those."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from fixture import API_OFFSET, cluster, find_program

from .processes import Server, free_ports, until

RABBITMQ = Path("/usr/lib/rabbitmq/bin")  # The programs on the PATH would use the system's broker.
STOP_TIMEOUT_S = 30


@contextlib.contextmanager
def postgresql(directory: Path, syncs: bool = False) -> Iterator[dict[str, str]]:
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
    command = [*as_owner, f"{programs}/postgres", "-D", str(data), "-h", "127.0.0.1", "-p", str(port), "-k", ""]
    command += [] if syncs else ["-F"]
    with Server(command, {}, directory / "postgresql", port) as server:
        try:
            server.wait()
            until("PostgreSQL", lambda: subprocess.call([programs / "pg_isready", "-qh", "127.0.0.1", "-p", str(port)]) == 0)
            yield {"POSTGRESQL": f"jdbc:postgresql://127.0.0.1:{port}/postgres?user=test"}
        finally:
            server.process.send_signal(signal.SIGINT)  # Its children have groups of their own.
            server.process.wait(STOP_TIMEOUT_S)


@contextlib.contextmanager
def mariadb(directory: Path) -> Iterator[dict[str, str]]:
    """It has no accounts, and one empty database."""
    program = shutil.which("mariadbd", path=f"{os.environ['PATH']}:/usr/sbin")
    if not program:
        raise SystemExit("the tests need MariaDB: install the package mariadb-server-core")
    data, port = directory / "mariadb-data", free_ports()
    (data / "shop").mkdir(parents=True)

    command = [program, "--no-defaults", f"--datadir={data}", f"--socket={data}/socket", "--bind-address=127.0.0.1",
               f"--port={port}", "--skip-grant-tables", "--innodb-flush-method=nosync", "--innodb-log-file-size=8M"]
    command += ["--user=root"] if os.geteuid() == 0 else []
    with Server(command, {}, directory / "mariadb", port) as server:
        server.wait()
        yield {"MARIADB": f"mysql://test@127.0.0.1:{port}/shop"}


@contextlib.contextmanager
def kafka(directory: Path, brokers: int = 1) -> Iterator[dict[str, str]]:
    """The first broker is also the controller."""
    classpath = directory / "kafka.classpath"
    subprocess.run(["mvn", "--batch-mode", "--quiet", "--file", Path(__file__).with_name("kafka"), "dependency:build-classpath",
                    f"-Dmdep.outputFile={classpath}"], check=True)
    java = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath.read_text()]

    controller = free_ports(1 + brokers)
    with contextlib.ExitStack() as running:
        for number in range(1, brokers + 1):
            settings = {
                "process.roles": "broker" + ",controller" * (number == 1), "node.id": number,
                "listeners": f"PLAINTEXT://127.0.0.1:{controller + number}"
                + f",CONTROLLER://127.0.0.1:{controller}" * (number == 1),
                "controller.listener.names": "CONTROLLER", "controller.quorum.voters": f"1@127.0.0.1:{controller}",
                "log.dirs": directory / f"kafka-data-{number}", "group.initial.rebalance.delay.ms": 0,
                "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1,
                "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1,
                "transaction.state.log.num.partitions": 1,
            }
            config = directory / f"kafka-{number}.properties"
            config.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
            subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "A" * 21 + "w", "-c", str(config)],
                           check=True, capture_output=True)
            server = Server([*java, "kafka.Kafka", str(config)], {}, directory / f"kafka-{number}", controller + number)
            running.enter_context(server).wait()
        yield {"KAFKA": f"127.0.0.1:{controller + 1}"}


def rabbitmq_environment(directory: Path, port: int) -> dict[str, str]:
    """For the broker and its tools."""
    home = directory / "rabbitmq"
    settings = {
        "NODENAME": "test@localhost", "NODE_IP_ADDRESS": "127.0.0.1", "NODE_PORT": port, "DIST_PORT": port + 1,
        "MNESIA_BASE": home / "data", "LOG_BASE": home / "logs", "ENABLED_PLUGINS_FILE": home / "plugins",
        "CONFIG_FILE": home / "none", "ADVANCED_CONFIG_FILE": directory / "rabbitmq.config", "LOGS": "-",
        "CONF_ENV_FILE": home / "none",
    }
    return {
        "HOME": str(home), "ERL_EPMD_ADDRESS": "127.0.0.1", "ERL_EPMD_PORT": str(port + 2),
        "ERL_FLAGS": "+sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}",
        **{f"RABBITMQ_{name}": str(value) for name, value in settings.items()},
    }


@contextlib.contextmanager
def rabbitmq(directory: Path, major: int = 3, consumer_timeout_ms: int | None = None) -> Iterator[dict[str, str]]:
    """Version 3 is the system's. Version 4 is that of the conda environment that `RABBITMQ_4` names."""
    prefix = Path(os.environ.get("RABBITMQ_4", "/nowhere"))
    program = (RABBITMQ if major == 3 else prefix / "lib/rabbitmq/sbin") / "rabbitmq-server"
    if not program.exists():
        raise SystemExit("the tests need RabbitMQ: install the package rabbitmq-server, and name conda-forge's in RABBITMQ_4")
    timeouts = f"{{consumer_timeout, {consumer_timeout_ms}}}, {{channel_tick_interval, 250}}" if consumer_timeout_ms else ""
    (directory / "rabbitmq.config").write_text(f"[{{rabbit, [{timeouts}]}}].")

    port = free_ports(3)
    env = rabbitmq_environment(directory, port) | ({} if major == 3 else {"PATH": f"{prefix}/bin:{os.environ['PATH']}"})
    with Server(["epmd"], env, directory / "epmd", port + 2) as names:
        names.wait()
        with Server([str(program)], env, directory / "rabbitmq", port) as server:
            server.wait()
            yield {"RABBITMQ": f"127.0.0.1:{port}"}


@contextlib.contextmanager
def secure_node(directory: Path) -> Iterator[dict[str, str]]:
    with cluster(find_program(), directory / "secure", "--secure") as base:
        yield {"SECURE_NODE": f"https://127.0.0.1:{base + API_OFFSET}", "SECURE_USER": str(directory / "secure/pki/dev")}


def main() -> int:
    servers: dict[str, Callable[[Path], contextlib.AbstractContextManager[dict[str, str]]]] = {
        "postgresql": postgresql, "mariadb": mariadb, "kafka": partial(kafka, brokers=2), "rabbitmq": rabbitmq,
        "rabbitmq-4": partial(rabbitmq, major=4), "secure-node": secure_node,
    }
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory(prefix="hapax-servers-") as directory, contextlib.ExitStack() as running:
        env = dict(os.environ)
        for name in sys.argv[1].split(","):
            env |= running.enter_context(servers[name](Path(directory)))
        return subprocess.call(sys.argv[2:], env=env)


if __name__ == "__main__":
    sys.exit(main())
