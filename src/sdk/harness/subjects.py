"""Runs `http-cases.json` against gateway, layer and the chosen middleware, all on one node."""

import contextlib
import json
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .cluster import Cluster, cluster_in_memory
from .json_http import fetch, serving
from .languages import SDK, Languages
from .processes import Result, Server, free_ports
from .script import Json, Script
from .steps import TABLE, TENANT, Run, route_of, variants

#: Few, so that a loaded machine still answers within a middleware's 2 s.
CASES_AT_ONCE = 4
NOT_OF_A_GATEWAY_ROUTE = ("methods", "required", "warn", "recover_after_ms", "verify", "refusal")
POLICIES = f"""policies.rules = [
    {{ tenant = "{TENANT}", operation = "observed", mode = "observe" }},
    {{ tenant = "{TENANT}", operation = "small", max_result_bytes = 100 }},
    {{ tenant = "{TENANT}", operation = "dated", first_sent = "required" }},
]"""


def _toml(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name} = {_toml(it)}" for name, it in value.items()) + "}"
    return "[" + ", ".join(map(_toml, value)) + "]" if isinstance(value, list) else json.dumps(value)


def _gateway_file(port: int, backend: int) -> str:
    routes: list[Json] = []
    for path, route in TABLE["routes"].items():
        if "verify" in route:
            continue
        options = {name: it for name, it in route.items() if name not in NOT_OF_A_GATEWAY_ROUTE}
        options["key"] = "required" if route.get("required", True) else "optional"
        methods = route.get("methods", ["POST"] if "webhook" in route else ["POST", "PATCH"])
        routes += ({"match": f"{method} {path}", **options} for method in methods)
        if not route.keys() & {"methods", "webhook"}:
            routes += ({"match": f"{method} {path}", **options, "key": "optional"} for method in ("PUT", "DELETE"))
    config = {"listen": f"127.0.0.1:{port}", "metrics": f"127.0.0.1:{port + 1}", "backend": f"http://127.0.0.1:{backend}",
              "caller": "header:x-caller", "warn": True, "route": routes}
    return "".join(f"{name} = {_toml(value)}\n" for name, value in config.items())


@contextlib.contextmanager
def _subjects(program: str, commands: dict[str, list[str]], cluster: Cluster, script: str, at: Path) -> Iterator[list[Server]]:
    rust = [program, "subject", str(SDK / "http-cases.json")]
    env = {"SCRIPT": script, "HAPAX_TENANT": TENANT, "HAPAX_NODES": cluster.nodes, "HAPAX_CLUSTER": cluster.native}
    backend = Server(rust, {"SCRIPT": script}, at / "backend")
    gateway = Server([program, "gateway", "--config", str(at / "gateway.toml")], env, at / "gateway", free_ports(2))
    (at / "gateway.toml").write_text(_gateway_file(gateway.port, backend.port))
    others = [Server(command, env, at / name) for name, command in {"layer": rust, **commands}.items()]
    with contextlib.ExitStack() as stack:
        for server in [stack.enter_context(it) for it in (backend, gateway, *others)]:
            server.wait()
        for server in others:  # Some listen before they have loaded their application.
            fetch(server.port, "/")
        yield [gateway, *others]


def _needs_application(case: Json) -> bool:
    """A gateway has no application to ask."""
    return "recover_after_ms" in route_of(case) or "in_process" in case


def _result(run: Run, name: str, first: Server, retriers: Sequence[Server]) -> Result:
    at = first
    try:
        run.take(first.port, slice(1))
        for at in retriers:
            run.take(at.port, slice(1, None))
    except AssertionError as error:
        return Result(f"{first.name}{'' if at is first else f', then {at.name}'}: {name}", str(error))
    return Result(f"{first.name}: {name}")


def check(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    commands, script = languages.applications("subject"), Script()
    cases = [variant for case in TABLE["cases"] for variant in variants(case)]
    with (
        cluster_in_memory(program, directory) as cluster,
        serving(script.handler) as url,
        _subjects(program, commands, cluster, url, directory) as subjects,
    ):
        def results(phase: str | None, at_once: int) -> list[Result]:
            with ThreadPoolExecutor(at_once) as pool:
                running = [
                    pool.submit(_result, Run(case, cluster, script), case["name"], it, subjects if "shared" in case else [it])
                    for case in cases for it in subjects
                    if case.get("phase") == phase and not (it.name == "gateway" and _needs_application(case))
                ]
            return [it.result() for it in running]

        cluster.set_policies(POLICIES)
        yield from results(None, CASES_AT_ONCE)
        yield from results("waiting", len(subjects))
        with cluster.frozen():
            yield from results("frozen", CASES_AT_ONCE * len(subjects))
        print(f"{len(cases)} cases for each of {', '.join(it.name for it in subjects)}")
