"""The `tasks` script of each language."""

import functools
import os
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

SDK = Path(__file__).resolve().parents[1]
NAMES = ("python", "typescript", "go", "java")
TASK_TIMEOUT_S = 900
NODE_VERSION_MIN = 20
#: What a language, a framework or the examples of pages need beside Python.
TOOLS = {"typescript": ("node", "npm"), "pages": ("node", "curl"), "go": ("go", "gcc"), "java": ("mvn", "javac"),
         "celery": ("redis-server",)}


@functools.cache
def has_tools(name: str) -> bool:
    """Whether `name` can be checked here. If not, says so once."""
    tools = TOOLS.get(name, ())
    missing = [tool for tool in tools if not shutil.which(tool)]
    if "node" in tools and not missing:
        version = subprocess.check_output(["node", "--version"], text=True)
        if int(version.lstrip("v").split(".")[0]) < NODE_VERSION_MIN:
            missing.append(f"Node {NODE_VERSION_MIN} or later")
    if missing:
        print(f"not checked: {name} (missing: {', '.join(missing)})", flush=True)
    return not missing


@dataclass(frozen=True)
class Language:
    name: str
    work: Path

    def command(self, *task: str) -> list[str]:
        self.work.mkdir(parents=True, exist_ok=True)
        return [str(SDK / self.name / "tasks"), str(self.work), *task]

    def run(self, *task: str, env: Mapping[str, str] | None = None) -> str:
        done = subprocess.run(self.command(*task), env={**os.environ, **(env or {})}, text=True, capture_output=True,
                              timeout=TASK_TIMEOUT_S)
        if done.returncode != 0:
            raise SystemExit(f"{self.name}/tasks {' '.join(task)} failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def prepared(self) -> Language:
        self.run("prepare")
        return self


class Languages:
    """The languages and frameworks that the command line names; all if it names none."""

    def __init__(self, scratch: Path, names: Sequence[str]) -> None:
        self.work, self._names = Path(os.environ.get("HAPAX_SDK_WORK") or scratch / "work").resolve(), set(names)

    @property
    def has_rust(self) -> bool:
        return not self._names or "rust" in self._names

    def get(self, name: str) -> Language:
        return Language(name, self.work / name)

    def chosen(self) -> list[Language]:
        return [self.get(name) for name in NAMES if (not self._names or name in self._names) and has_tools(name)]

    def applications(self, kind: str) -> dict[str, list[str]]:
        """The command of each chosen `subject`, `shop` or `faulty-shop`, ready to run."""
        frameworks = self._names - {*NAMES, "rust"}
        asked = map(self.get, NAMES) if frameworks else self.chosen()
        found = {name: it for it in asked for name in it.run(f"{kind}s").split() if name in frameworks or it in self.chosen()}
        if unknown := frameworks - set(found):
            raise SystemExit(f"no language or {kind} is named {', '.join(sorted(unknown))}")
        found = {name: it for name, it in found.items() if has_tools(it.name) and has_tools(name)}
        with ThreadPoolExecutor() as pool:
            list(pool.map(Language.prepared, set(found.values())))
        return {name: language.command(kind, name) for name, language in found.items()}
