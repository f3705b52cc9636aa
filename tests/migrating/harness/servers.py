"""A PostgreSQL, a Redis and a MariaDB, each in a private directory and closed to other users.

A server ends with its `with` block, and with this program however that ends."""

import os
import secrets
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from compat.harness.processes import TIMEOUT_S, ports, run, until


def _installed(name: str, package: str, *elsewhere: Path) -> Path:
    found = shutil.which(name) or next((it for it in elsewhere if it.exists()), None)
    assert found, f"{name} is missing: install the package {package}"
    return Path(found).resolve()


@contextmanager
def _serving(command: list[str], directory: Path, stop: signal.Signals, answers: Callable[[], bool]) -> Iterator[None]:
    """`command` continues the options of setpriv."""
    log = directory / "log"
    with log.open("wb") as out:
        command = ["setpriv", "--pdeathsig", stop.name, *command]
        process = subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def is_ready() -> bool:
        assert process.poll() is None, f"{command} has ended:\n{log.read_text()}"
        return answers()

    try:
        until(f"an answer of {command}", is_ready)
        yield
    finally:
        process.send_signal(stop)
        process.wait(TIMEOUT_S)


@contextmanager
def postgresql() -> Iterator[Mapping[str, str]]:
    """Yields the environment in which `psql` reaches it."""
    programs = _installed("postgres", "postgresql", *sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"))).parent
    # PostgreSQL refuses to run as root, and its own user may have no way into root's TMPDIR.
    is_root = os.geteuid() == 0
    user = ["--reuid=postgres", "--regid=postgres", "--clear-groups"] if is_root else []
    with tempfile.TemporaryDirectory(prefix="hapax-postgresql-", dir="/tmp" if is_root else None) as name, ports() as port:
        directory, password = Path(name), secrets.token_hex()
        (directory / "password").write_text(password)
        if is_root:
            shutil.chown(directory, "postgres")
            shutil.chown(directory / "password", "postgres")
        options = ["--auth=password", "--pwfile=password", "--username=shop", "--encoding=UTF8", "--locale=C", "--no-sync"]
        run("setpriv", *user, programs / "initdb", *options, "data", cwd=directory)
        # A zone far from UTC, with half an hour, shows a dump whose offsets are misread.
        settings = [f"port={port}", "listen_addresses=127.0.0.1", "unix_socket_directories=", "timezone=Asia/Kolkata", "fsync=off"]
        env = {"PGHOST": "127.0.0.1", "PGHOSTADDR": "127.0.0.1", "PGPORT": str(port), "PGUSER": "shop", "PGPASSWORD": password}
        env |= {"PGDATABASE": "postgres", "PGCLIENTENCODING": "UTF8", "PSQLRC": os.devnull}
        command = [*user, str(programs / "postgres"), "-D", "data", *(f"--{it}" for it in settings)]
        with _serving(command, directory, signal.SIGQUIT, lambda: run("psql", "-c", "", env=env, check=False).returncode == 0):
            yield env


@contextmanager
def redis() -> Iterator[Mapping[str, str]]:
    """Yields the environment in which `redis-cli` reaches it."""
    server, client = _installed("redis-server", "redis-server"), _installed("redis-cli", "redis-tools")
    with tempfile.TemporaryDirectory(prefix="hapax-redis-") as name, ports() as port:
        directory, password = Path(name), secrets.token_hex()
        (directory / "redis.conf").write_text(f'port {port}\nbind 127.0.0.1\nsave ""\nrequirepass {password}\n')
        # No variable sets the port of redis-cli.
        (directory / "redis-cli").write_text(f'#!/bin/sh\nexec "{client}" -h 127.0.0.1 -p {port} "$@"\n')
        (directory / "redis-cli").chmod(0o700)
        env = {"PATH": f"{directory}:{os.environ['PATH']}", "REDISCLI_AUTH": password}
        # Debian's program decides by its name what it is.
        command = [str(server.with_name("redis-server")), "redis.conf"]
        with _serving(
            command, directory, signal.SIGKILL, lambda: run("redis-cli", "PING", env=env, check=False).stdout == "PONG\n"
        ):
            yield env


@contextmanager
def mariadb() -> Iterator[Mapping[str, str]]:
    """Yields the environment in which `mariadb` reaches it. `INTO OUTFILE` may write to the directory `OUTFILES`."""
    server = _installed("mariadbd", "mariadb-server-core", Path("/usr/sbin/mariadbd"))
    client = _installed("mariadb", "mariadb-client-core")
    with tempfile.TemporaryDirectory(prefix="hapax-mariadb-") as name:
        directory = Path(name)
        for inner in ("data/shop", "out"):
            (directory / inner).mkdir(parents=True)
        # It has no accounts and no port: only this user can reach the socket in the private directory.
        socket = f"--socket={directory / 'socket'}"
        options = [f"--datadir={directory / 'data'}", f"--tmpdir={directory}", f"--secure-file-priv={directory / 'out'}"]
        options += ["--skip-networking", "--skip-grant-tables", "--skip-innodb", "--default-storage-engine=MyISAM"]
        options += ["--character-set-server=utf8mb4", *(["--user=root"] if os.geteuid() == 0 else [])]
        (directory / "mariadb").write_text(
            f'#!/bin/sh\nexec "{client}" --no-defaults "{socket}" --default-character-set=utf8mb4 --database=shop "$@"\n'
        )
        (directory / "mariadb").chmod(0o700)
        env = {"PATH": f"{directory}:{os.environ['PATH']}", "OUTFILES": str(directory / "out")}
        command = [str(server), "--no-defaults", socket, *options]
        with _serving(
            command, directory, signal.SIGKILL, lambda: run("mariadb", "-e", "DO 1", env=env, check=False).returncode == 0
        ):
            yield env
