"""The last release's services, built with its SDKs or with today's. `service.py` says what each does."""

import http.client
import json
import os
import select
import shutil
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from . import PROGRAMS, Json, tools
from .callers import Release, gateway
from .cluster import API, Cluster
from .processes import POLL_INTERVAL_S, TIMEOUT_S, environment

SOURCES = {
    "python": "service.py",
    "typescript": "service.mts",
    "go": "service.go",
    "java": "Service.java",
    "spring": "Starter.java",
}
LANGUAGES = (*SOURCES, "gateway")
REQUESTS = json.loads((PROGRAMS / "requests.json").read_text())

Command = tuple[str | Path, ...]


def compile_typescript(release: Release, source: Path, directory: Path) -> Path:
    """Checks a program against the SDK's declarations. Returns the JavaScript."""
    (directory / "node_modules").symlink_to(tools.node_modules())
    package = directory / "package"
    release.install_typescript_sdk(package)
    (package / "node_modules/hono").symlink_to(tools.node_modules() / "hono4")  # The last release knows no later one.
    shutil.copy(source, package / "main.mts")
    options = ("--ignoreConfig", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node")
    tools.build(directory / "node_modules/typescript/bin/tsc", *options, "main.mts", cwd=package)
    return package / "main.mjs"


def built(release: Release, language: str) -> Command:
    """Builds a service, once in this process. Returns its command."""
    sdk = release.sdks / ("java" if language == "spring" else language)

    def make(directory: Path) -> None:
        source = directory / SOURCES[language]
        source.write_text(release.source(source.name))
        if language == "typescript":
            compile_typescript(release, source, directory)
        elif language == "go":
            (directory / "go.mod").write_text(f'module service\ngo 1.27\nrequire hapax v0.0.0\nreplace hapax => "{sdk}"\n')
            tools.build("go", "build", cwd=directory)
            tools.build("go", "vet", cwd=directory)
        elif language == "spring":
            # The classes for Spring are loaded by their names, so they are listed here.
            loaded = (*sdk.glob("starter/src/main/java/**/*.java"), *sdk.glob("src/main/java/**/spring/*.java"))
            paths = ("-cp", tools.jars(sdk / "starter/pom.xml"), "-sourcepath", sdk / "src/main/java", "-d", directory)
            tools.build(*tools.JAVAC, "-parameters", *paths, *loaded, source)
        elif language == "java":
            paths = ("-cp", tools.jars(), "-sourcepath", sdk / "src/main/java", "-d", directory)
            tools.build(*tools.JAVAC, *tools.JAVA_LINTS, *paths, source)

    directory = tools.made_once(tools.SCRATCH, f"service-{language}", str(sdk), make)
    if language == "python":
        return "env", f"PYTHONPATH={sdk}", tools.python_with_frameworks(), directory / "service.py"
    if language == "typescript":
        return "node", directory / "package/main.mjs"
    if language == "go":
        return (directory / "service",)
    classes = f"{directory}:{sdk}/src/main/resources"
    if language == "spring":
        # The starter is also compiled against a part of Spring Boot 4, which Boot 3 cannot load.
        jars = (str(it) for it in Path(tools.jars(sdk / "starter/pom.xml")).parent.glob("*.jar") if "boot-health" not in it.name)
        return *tools.JAVA, "-cp", ":".join((classes, f"{sdk}/starter/src/main/resources", *jars)), "shop.Starter"
    return *tools.JAVA, "-cp", f"{classes}:{tools.jars()}", "Service"


@contextmanager
def started(release: Release, language: str, cluster: Cluster, prefixes: Sequence[str], ledger: Path) -> Iterator[Json]:
    """Runs a service, and yields the line that it prints."""
    if language == "gateway":
        with gateway(release.program, cluster, release.source("gateway.toml"), ledger) as port:
            yield {"answers": {prefix: {} for prefix in prefixes}, "ports": {"http": port, "hook": port}}
        return

    nodes = ",".join(f"http://127.0.0.1:{cluster.base + API + i}" for i in range(len(cluster.nodes)))
    env = environment({"HAPAX_NODES": nodes, "HAPAX_TENANT": "services", "LEDGER": str(ledger)})
    command = (*built(release, language), *prefixes)
    with (
        TemporaryDirectory() as directory,
        Path(directory, "log").open("wb") as log,
        subprocess.Popen(command, cwd=directory, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log) as process,
    ):
        try:
            assert process.stdout and select.select([process.stdout], [], [], TIMEOUT_S)[0], "the service is silent"
            line = process.stdout.readline()
            assert line, "the service has ended"
            yield json.loads(line)
        except Exception as error:
            error.add_note(Path(log.name).read_text(errors="replace")[-3000:])
            raise
        finally:
            process.kill()


def post_once(port: int, key: str, request: Json, headers: Mapping[str, str] | None = None) -> tuple[int, bool, Json]:
    """Sends one of `requests.json`. Returns the status, whether it is a replay, and the rest of the response."""
    sent = {"Host": request.get("host", "shop.example"), "Idempotency-Key": key, "Content-Type": request["type"], **(headers or {})}
    sent |= {"X-Merchant": request["merchant"], "Authorization": f"Bearer {request['merchant']}"}
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        connection.request(request.get("method", "POST"), request["target"], request["body"].encode(), sent)
        answer = connection.getresponse()
        value = [answer.getheader("Content-Type"), answer.getheader("Location"), answer.read().decode()]
    return answer.status, answer.getheader("Idempotent-Replayed") is not None, value


def post(port: int, key: str, request: Json) -> Json:
    """A middleware gives the nodes only 2 s, so this retries a 503, as a client would."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        status, is_replay, value = post_once(port, key, request)
        if status == 201:
            return {"reply": "replayed" if is_replay else "fresh", "value": value}
        if status != 503 or time.monotonic() > deadline:
            return {"reply": status, "value": value}
        time.sleep(POLL_INTERVAL_S)


def deliver(port: int, event_id: str) -> Json:
    """Sends an event of Stripe. Its replay has no body."""
    event = {"target": "/hooks/stripe", "merchant": "none", "type": "application/json", "body": json.dumps({"id": event_id})}
    answer = post(port, event_id, event)
    return answer | {"value": "handled"} if answer["reply"] in ("fresh", "replayed") else answer


def send(release: Release, cluster: Cluster, prefixes: Sequence[str], languages: Sequence[str] = LANGUAGES) -> dict[str, Json]:
    """Like `send_awkward_requests`, through each service and each of its middleware. A case begins with its language."""
    found: dict[str, Json] = {prefix: {} for prefix in prefixes}
    for language in languages:
        with started(release, language, cluster, prefixes, Path(os.devnull)) as service:
            for prefix in prefixes:
                found[prefix] |= {f"{language}-{case}": answer for case, answer in service["answers"][prefix].items()}
                for middleware, port in service["ports"].items():
                    if middleware == "hook":
                        found[prefix][f"{language}-hook"] = deliver(port, f"{prefix}-{language}-hook")
                        continue
                    for name, request in REQUESTS.items():
                        case = f"{language}-{middleware}-{name}"
                        found[prefix][case] = post(port, f"{prefix}-{case}", request)
    return found
