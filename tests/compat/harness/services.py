"""The services of 7543b62c in four languages, built with the SDKs of any release. `service.py` says what each does."""

import http.client
import json
import select
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from . import COMPAT, Json, tools
from .callers import Release
from .cluster import Cluster
from .processes import POLL_INTERVAL_S, TIMEOUT_S, environment

SOURCES = COMPAT / "7543b62c/programs"
LANGUAGES = ("python", "typescript", "go", "java")

Command = tuple[str | Path, ...]


def compile_typescript(release: Release, source: Path, directory: Path) -> Path:
    """Checks a program against the SDK's declarations. Returns the JavaScript."""
    (directory / "node_modules").symlink_to(tools.node_modules())
    package = directory / "package"
    release.install_typescript_sdk(package)
    shutil.copy(source, package / "main.mts")
    options = ("--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node")
    tools.build(directory / "node_modules/.bin/tsc", *options, "main.mts", cwd=package)
    return package / "main.mjs"


def built(release: Release, language: str) -> Command:
    """Builds a service, once in this process. Returns its command."""
    sdk = release.sdks / language

    def make(directory: Path) -> None:
        if language == "typescript":
            compile_typescript(release, SOURCES / "service.mts", directory)
        elif language == "go":
            shutil.copy(SOURCES / "service.go", directory)
            (directory / "go.mod").write_text(f'module service\ngo 1.22\nrequire hapax v0.0.0\nreplace hapax => "{sdk}"\n')
            tools.build("go", "build", cwd=directory)
            tools.build("go", "vet", cwd=directory)
        else:
            paths = ("-cp", tools.jars(), "-sourcepath", sdk / "src/main/java", "-d", directory)
            tools.build(*tools.JAVAC, *tools.JAVA_LINTS, *paths, SOURCES / "Service.java")

    if language == "python":
        return "env", f"PYTHONPATH={sdk}", tools.python_with_frameworks(), SOURCES / "service.py"
    directory = tools.made_once(tools.SCRATCH, f"service-{language}", str(sdk), make)
    if language == "typescript":
        return "node", directory / "package/main.mjs"
    if language == "go":
        return (directory / "service",)
    return *tools.JAVA, "-cp", f"{directory}:{sdk}/src/main/resources:{tools.jars()}", "Service"


@contextmanager
def started(command: Command, cluster: Cluster) -> Iterator[Json]:
    """Runs a service, and yields the line that it prints."""
    env = environment(cluster.env | {"HAPAX_TENANT": "services"})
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


def post(port: int, key: str, request: Json) -> Json:
    """Sends one of `requests.json`. A middleware gives the nodes only 2 s, so this retries a 503, as a client would."""
    headers = {"Host": "shop.example", "Idempotency-Key": key, "X-Merchant": request["merchant"], "Content-Type": request["type"]}
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
            connection.request("POST", request["target"], request["body"].encode(), headers)
            answer = connection.getresponse()
            value = [answer.getheader("Content-Type"), answer.getheader("Location"), answer.read().decode()]
        if answer.status == 201:
            return {"reply": "replayed" if answer.getheader("Idempotent-Replayed") else "fresh", "value": value}
        if answer.status != 503 or time.monotonic() > deadline:
            return {"reply": answer.status, "value": value}
        time.sleep(POLL_INTERVAL_S)


def send(release: Release, cluster: Cluster, prefixes: Sequence[str], languages: Sequence[str] = LANGUAGES) -> dict[str, Json]:
    """Like `send_awkward_requests`, through each service and each of its middleware. A case begins with its language."""
    requests = json.loads((SOURCES / "requests.json").read_text())
    found: dict[str, Json] = {prefix: {} for prefix in prefixes}
    for language in languages:
        with started((*built(release, language), *prefixes), cluster) as service:
            for prefix in prefixes:
                found[prefix] |= {f"{language}-{case}": answer for case, answer in service["answers"][prefix].items()}
                for middleware, port in service["ports"].items():
                    for name, request in requests.items():
                        case = f"{language}-{middleware}-{name}"
                        found[prefix][case] = post(port, f"{prefix}-{case}", request)
    return found
