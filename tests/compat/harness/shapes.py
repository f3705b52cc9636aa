"""What programs can rely on in the output of `hapax`, as sets of lines. A later release must have every line of an earlier one."""

import json
import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from . import COMPAT, PROGRAMS, RELEASES, Json
from .callers import gateway
from .cluster import serving, write_configs
from .processes import environment, get, run

#: Members on whose values programs branch.
FIXED_MEMBERS = re.compile(r"reply|status|code|number|type|state|outcome|cause|definite|field|fields|marked|.*_encoding")
TYPES = {bool: "boolean", int: "number", float: "number", str: "string", list: "array", dict: "object"}


def shape(path: str, value: Json, is_fixed: bool = False) -> Iterator[str]:
    """A line for each member, and one for its type, unless it is null: a member that is null may gain a value."""
    yield path
    if value is None:
        return
    yield f"{path}: {TYPES[type(value)]}"
    if isinstance(value, dict):
        for name, member in value.items():
            yield from shape(f"{path}.{name}", member, FIXED_MEMBERS.fullmatch(name) is not None)
    elif isinstance(value, list):
        for element in value:
            yield from shape(f"{path}[]", element, is_fixed)
    elif is_fixed:
        yield f"{path} = {json.dumps(value)}"


def metric_lines(text: str) -> Iterator[str]:
    """A line for each metric with its type, and one for each of its labels."""
    for name, kind in re.findall(r"(?m)^# TYPE (\S+) (\S+)$", text):
        yield f"{name}: {kind}"
    for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\} ", text):
        yield from (f"{name}{{{label}}}" for label in re.findall(r'(\w+)="[^"]*"', labels))


def flags(program: Path, *command: str) -> Iterator[str]:
    """A line for each command, flag and environment variable in the help."""
    text = run(program, *command, "-h").stdout
    words = " ".join(("hapax", *command))
    yield words
    yield from (f"{words} {flag}" for flag in re.findall(r"(?m)^ {2,6}(?:-\w, )?(--[a-z-]+)", text))
    yield from (f"{words} ${name}" for name in re.findall(r"\[env:\s+(\w+)=", text))
    if commands := re.search(r"(?ms)^Commands:\n(.*?)^$", text):
        for name in re.findall(r"(?m)^  (?!help\b)([a-z-]+)", commands[1]):
            yield from flags(program, *command, name)


def in_releases(path: str, releases: Sequence[str] = RELEASES) -> list[Path]:
    """The file of each release that has it, oldest first."""
    return [file for release in releases if (file := COMPAT / release / path).exists()]


def promised(kind: str, releases: Sequence[str] = RELEASES) -> set[str]:
    return {line for file in in_releases(f"shapes/{kind}.txt", releases) for line in file.read_text().splitlines()}


def observe(program: Path) -> dict[str, set[str]]:
    """Runs the shell scripts and the HTTP callers of the fixtures against a new node. Returns the lines, by kind."""
    found: dict[str, set[str]] = {"flags": set(flags(program)), "json": set(), "http": set()}
    with TemporaryDirectory() as name:
        directory, scripts = Path(name), Path(name, "script")
        write_configs(directory, 1)
        with serving(program, directory) as cluster, gateway(program, cluster) as (url, gateway_monitor):
            for caller in in_releases("programs/http_answers.py"):
                for case, answer in json.loads(run(sys.executable, caller, env=cluster.env | {"GATEWAY": url}).stdout).items():
                    found["http"].update(shape(case, answer))

            scripts.mkdir()
            (scripts / "hapax").symlink_to(program)
            shutil.copy(cluster.configs[0], scripts / "node.toml")
            for script in in_releases("programs/commands.sh"):
                run("sh", script, cwd=scripts, env=cluster.env | {"PATH": f"{scripts}:{environment()['PATH']}"})
            for file in scripts.glob("*.json"):
                # Some commands print text in spite of `--json`.
                with suppress(json.JSONDecodeError):
                    found["json"].update(shape(file.stem, json.loads(file.read_text())))

            # One metric appears only once a retry has run under `observe`.
            (scripts / "observe.toml").write_text('[policies.default]\nmode = "observe"\n')
            run(program, "policy", "set", scripts / "observe.toml", env=cluster.env)
            run(sys.executable, PROGRAMS / "awkward_http.py", "twice", "twice", env=cluster.env | {"GATEWAY": url})
            found["metrics"] = set(metric_lines(cluster.metrics() + get(gateway_monitor, "/metrics")[1]))
    return found
