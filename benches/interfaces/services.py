"""The rows of each middleware, and of the gateway, which is Rust's layer in front of a service.

Their floor is the same service without protection. Gin, chi and Spring use the middleware of Go and of servlets."""

import contextlib
import json
import shutil
from collections.abc import Iterator
from functools import cache, partial

from harness.processes import free_ports
from stand import HERE, LINES, Build, Figure, Row, Stand, peak_mib, sized

CUSTOMERS = 32
#: The seconds of warm-up of each.
SHOPS = {"fastapi": 1, "flask": 1, "django": 1, "express": 3, "fastify": 3, "hono": 3, "nestjs": 3, "go": 0.5, "servlet": 8}


@cache
def _program(own: Build, name: str) -> str:
    return own.go_program(HERE / "go", f"./{name}")


@contextlib.contextmanager
def bank(own: Build, lines: int) -> Iterator[int]:
    """The port of a bank whose receipts have so many lines."""
    with own.stand.serving([_program(own, "bank"), json.dumps({"lines": lines})], {}) as server:
        yield server.port


def _customers(own: Build, port: int, lines: int, warm_up: float) -> Figure:
    load = {"address": f"http://127.0.0.1:{port}/charges", "callers": CUSTOMERS, "lines": lines, "warm_up": warm_up}
    return Figure(own.stand.run(_program(own, "customers"), json.dumps({**load, "seconds": own.stand.seconds})).reported().rate)


def _command(name: str, port: int, build: Build) -> list[str]:
    """Each runs with the frameworks that the SDK's tests install."""
    if name == "go":
        return [build.go_program(HERE / "go", "./shop")]
    if name == "servlet":
        return build.java_program("Servlets")
    if name in ("fastapi", "flask", "django"):
        python = [str(build.prepared("python") / "venv/bin/python"), "-m"]
        if name == "fastapi":
            return [*python, "uvicorn", "--port", str(port), "--log-level", "warning", "--factory", "shops:fastapi"]
        return [*python, "gunicorn", f"--bind=127.0.0.1:{port}", f"--threads={CUSTOMERS}", "--no-control-socket", f"shops:{name}()"]
    return ["node", str(shutil.copy(HERE / "shops.mjs", build.prepared("typescript") / "npm/sdk/typescript")), name]


def _shop(own: Build, name: str, lines: int, is_protected: bool, build: Build) -> Figure:
    command = _command(name, port := free_ports(), build)
    with contextlib.ExitStack() as running:
        env = {"PYTHONPATH": f"{build.sdk / 'python'}:{HERE}"}
        if is_protected:
            env |= {"PROTECTED": "yes", "HAPAX_NODES": running.enter_context(build.nodes()).http}
        shop = running.enter_context(own.stand.serving(command, env, port))
        return _customers(own, port, lines, SHOPS[name])._replace(peak_mib=peak_mib(shop.process.pid))


def _gateway(own: Build, lines: int, is_protected: bool, build: Build) -> Figure:
    with build.nodes() as nodes, bank(own, lines) as backend:
        config, port = own.stand.new_path("gateway.toml"), free_ports(2)
        config.write_text(f"""
            listen = "127.0.0.1:{port}"
            metrics = "127.0.0.1:{port + 1}"
            backend = "http://127.0.0.1:{backend}"
            cluster = "{nodes.native}"
            caller = "one"
            route = [{{ match = "POST /charges", operation = "pay", key = "{'required' if is_protected else 'ignored'}" }}]
        """)
        with own.stand.serving([build.program, "gateway", "--config", str(config)], {}, port) as gateway:
            return _customers(own, port, lines, 1)._replace(peak_mib=peak_mib(gateway.process.pid))


def rows(stand: Stand, own: Build) -> list[Row]:
    services = {**{f"middleware, {name}": partial(_shop, own, name) for name in SHOPS}, "gateway": partial(_gateway, own)}
    return [Row(sized(name, lines), partial(serve, lines, True), {"unprotected": partial(serve, lines, False, own)})
            for name, serve in services.items() for lines in (0, stand.scaled(LINES))]
