"""The names that programs rely on, as sets of lines: flags, metrics and JSON members. A tab ends the subject of a line."""

import json
import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from . import LAST, PROGRAMS, Json
from .breaks import upgraded
from .callers import gateway
from .cluster import serving, write_configs
from .processes import environment, run

#: Members on whose values programs branch.
FIXED_MEMBERS = re.compile(r"reply|status|code|number|type|state|outcome|cause|definite|field|fields|marked|.*_encoding")
SCRIPT_TIMEOUT_S = 300
TYPES = {bool: "boolean", int: "number", float: "number", str: "string", list: "array", dict: "object"}


def shape(path: str, value: Json, is_fixed: bool = False) -> Iterator[str]:
    """A line for each member with its type. One that is null may gain a value, so each also has a line without a type."""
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


def metrics(page: Path) -> Iterator[str]:
    """A line for each metric in the generated reference with its type, and one for each of its labels and their values."""
    for name, kind, labels in re.findall(r"(?m)^\| `(\w+)` \| (\w+) \|.*\| (.*) \|$", page.read_text()):
        yield f"{name}\t{kind}"
        for label in filter(None, labels.split("<br>")):
            first, *values = re.findall(r"`([^`]+)`", label)
            yield from (f"{name}\t{first}={value}" for value in ["", *values])


def flags(program: Path, *command: str) -> Iterator[str]:
    """A line for each command, flag and environment variable in the help."""
    text = run(program, *command, "-h").stdout
    words = " ".join(("hapax", *command))
    yield f"{words}\t--help"
    yield from (f"{words}\t{flag}" for flag in re.findall(r"(?m)^ {2,6}(?:-\w, )?(--[a-z-]+)", text))
    yield from (f"{words}\t${name}" for name in re.findall(r"\[env:\s+(\w+)=", text))
    if commands := re.search(r"(?ms)^Commands:\n(.*?)^$", text):
        for name in re.findall(r"(?m)^  (?!help\b)([a-z-]+)", commands[1]):
            yield from flags(program, *command, name)


def promised(kind: str) -> set[str]:
    """The last release's lines. In its file, those with the same beginning share a line."""
    rows = (row.split("\t") for row in (LAST / f"names/{kind}.txt").read_text().splitlines())
    return {f"{name}\t{rest}" for name, *rests in rows for rest in rests}


def members(program: Path, weaker: Sequence[str] = ()) -> set[str]:
    """Runs the last release's shell script and its HTTP caller against a new node. Returns the lines of their answers."""
    found: set[str] = set()
    with TemporaryDirectory() as name:
        directory, scripts = Path(name), Path(name, "script")
        write_configs(directory, 1, "[security]\nopen = true\n")
        with serving(program, directory) as cluster, gateway(program, cluster) as port:
            env = cluster.env | {"GATEWAY": f"http://127.0.0.1:{port}"}
            caller = upgraded((PROGRAMS / "http_answers.py").read_text())
            for case, answer in json.loads(run(sys.executable, "-c", caller, env=env).stdout).items():
                found.update(shape(f"http {case}\t", answer))

            scripts.mkdir()
            (scripts / "hapax").symlink_to(program)
            shutil.copy(cluster.configs[0], scripts / "node.toml")
            env = cluster.env | {"PATH": f"{scripts}:{environment()['PATH']}", "WEAKER": " ".join(weaker)}
            run("sh", PROGRAMS / "commands.sh", cwd=scripts, env=env, timeout_s=SCRIPT_TIMEOUT_S)

        # A restore needs the cluster of its backup to be gone.
        other = ("--set", "node.data_dir=restored", "--set", f"cluster.id={'1' * 32}")
        restored = run(program, "--json", "restore", "saved", "--config", "node.toml", *other, cwd=scripts)
        (scripts / "restore.json").write_text(restored.stdout)
        for file in scripts.glob("*.json"):
            # Some commands print text in spite of `--json`.
            with suppress(json.JSONDecodeError):
                found.update(shape(f"cli {file.stem}\t", json.loads(file.read_text())))
    return found
