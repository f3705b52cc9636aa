"""Frameworks and compilers. What is installed stays below `HAPAX_SDK_WORK`, or else lasts as long as this process."""

import atexit
import fcntl
import hashlib
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from . import COMPAT, REPOSITORY
from .processes import run

BUILD_TIMEOUT_S = 900
SCRATCH = Path(tempfile.mkdtemp(prefix="hapax-compat-"))
atexit.register(shutil.rmtree, SCRATCH, ignore_errors=True)
WORK = Path(os.environ.get("HAPAX_SDK_WORK") or SCRATCH).resolve()

GO_ENV = {"GOTOOLCHAIN": "local", "GOWORK": "off", "GOFLAGS": "-buildvcs=false -mod=mod"}
#: With these options a JVM starts faster.
JAVA = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData")
JAVAC = ("javac", *(f"-J{it}" for it in JAVA[1:]), "--release", "25", "-g", "-encoding", "UTF-8", "-proc:none")
#: A released program may use what has been deprecated since.
JAVA_LINTS = ("-Xlint:all,-deprecation", "-Werror")


def build(*command: str | Path, cwd: Path | None = None) -> None:
    run(*command, cwd=cwd, env=GO_ENV | {"MAVEN_OPTS": " ".join(JAVA[1:])}, timeout_s=BUILD_TIMEOUT_S)


def made_once(parent: Path, name: str, inputs: str, make: Callable[[Path], None]) -> Path:
    """Returns a directory that `make` has filled for these inputs. Other threads and processes wait for the first."""
    directory = parent / f"{name}-{hashlib.sha256(inputs.encode()).hexdigest()[:12]}"
    parent.mkdir(parents=True, exist_ok=True)
    with directory.with_suffix(".lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / ".made").exists():
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            make(directory)
            (directory / ".made").touch()
    return directory


def python_with_frameworks() -> Path:
    """Returns an interpreter that has the frameworks of `service.py` and of the shops, in the versions that the SDK's tests pin."""
    pins = REPOSITORY / "src/sdk/python/tests/requirements.txt"
    names = ("Django", "fastapi", "Flask", "pydantic", "starlette", "uvicorn")

    def install(directory: Path) -> None:
        build(sys.executable, "-m", "venv", directory)
        build(directory / "bin/pip", "install", "--disable-pip-version-check", "--no-compile", "--constraint", pins, *names)

    return made_once(WORK / "compat", "python", f"{sys.version}{names}{pins.read_text()}", install) / "bin/python"


def node_modules() -> Path:
    """Returns the compiler and the frameworks of the SDK's own tests, which share this installation."""
    tools = REPOSITORY / "src/sdk/typescript/tools"
    build(tools / "install", tools, WORK / "typescript/npm")
    return WORK / "typescript/npm/node_modules"


def jars(pom: Path = COMPAT / "harness/pom.xml") -> str:
    """Returns the class path of the libraries that a project depends on, without Hapax's own."""
    text = re.sub(r"(?s)<dependency>\s*<groupId>hapax</groupId>.*?</dependency>", "", pom.read_text())

    def install(directory: Path) -> None:
        (directory / "pom.xml").write_text(text)
        goal = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"
        build("mvn", "--batch-mode", "--quiet", goal, "-DoutputDirectory=.", cwd=directory)

    return f"{made_once(WORK / 'compat', 'jars', text, install)}/*"
