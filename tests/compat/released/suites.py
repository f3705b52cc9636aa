"""How each suite of a release is built and run."""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile

from harness import tools
from harness.processes import TIMEOUT_S, environment, run

from . import nodes, tree, verdicts
from .verdicts import Test

RUNNERS = Path(__file__).with_name("runners")
SUITE_TIMEOUT_S = 900


def output_of(*command: str | Path, cwd: Path, env: Mapping[str, str]) -> str:
    """Runs tests, and ends whatever they leave in their process group. A failed test is no error."""
    # The tests import nothing from the checkout, so Python may keep its bytecode.
    env = {**env, "PYTHONDONTWRITEBYTECODE": ""}
    with TemporaryFile("w+", errors="replace") as output, TemporaryFile("w+", errors="replace") as errors:
        process = subprocess.Popen(
            command, cwd=cwd, env=environment(env), stdin=subprocess.DEVNULL, stdout=output, stderr=errors, process_group=0
        )
        try:
            process.wait(SUITE_TIMEOUT_S)
        finally:
            with suppress(ProcessLookupError, subprocess.TimeoutExpired):
                os.killpg(process.pid, signal.SIGTERM)
                process.wait(TIMEOUT_S)
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        output.seek(0)
        errors.seek(0)
        text = f"{output.read()}\n{errors.read()}"

    # cargo reports a failed test with 101, and the other runners with 1.
    assert process.returncode in (0, 1, 101), f"status {process.returncode}:\n{text[-verdicts.DETAIL_CHARACTERS_MAX :]}"
    return text


def compile_tests(directory: Path, error: str, compile_all: Callable[[], None]) -> list[Test]:
    """Drops each file of tests that does not compile, so that the others can run. Returns a failed test for each.

    `error` matches a line of the compiler, and its group the file."""
    dropped = []
    while True:
        try:
            compile_all()
        except AssertionError as failure:
            names = set(re.findall(error, str(failure), re.MULTILINE))
            if not names:
                raise
            for name in sorted(names):
                (directory / name).unlink()
                lines = [line for line in str(failure).splitlines() if line.startswith(name)]
                dropped.append(Test(f"{Path(name)}: compiles", "failed", "\n".join(lines)))
        else:
            return dropped


@dataclass
class Suites:
    """The tests of a release in `sdks`, beside today's code. `env` names the nodes."""

    release: str
    program: Path
    sdks: Path
    env: dict[str, str]

    def _prepared(self, language: str) -> Path:
        """Installs the frameworks that the release pinned, with its own script. Returns the script's directory of work."""
        work = tools.WORK / "compat" / self.release / language
        work.mkdir(parents=True, exist_ok=True)
        tools.build(self.sdks / language / "tasks", work, "prepare")
        return work

    def _unittest(self, directory: Path, env: Mapping[str, str], *arguments: str) -> list[Test]:
        # One test is skipped without pydantic, which comes with the frameworks.
        python = self._prepared("python") / "venv/bin/python" if (directory / "tasks").exists() else sys.executable
        return verdicts.of_runner(output_of(python, RUNNERS / "unit_tests.py", *arguments, cwd=directory, env=env))

    def _node(self, env: Mapping[str, str], files: Iterable[Path]) -> list[Test]:
        command = ("node", "--test", f"--test-reporter={RUNNERS}/reporter.mjs", *sorted(map(str, files)))
        return verdicts.of_runner(output_of(*command, cwd=self.sdks / "typescript", env=env))

    @cached_property
    def _java(self) -> tuple[list[str], list[Test]]:
        """The command that runs a class, and the tests that do not compile."""
        sdk = self.sdks / "java"
        jars = tools.jars()

        def compile_all() -> None:
            sources = [file.relative_to(sdk) for folder in ("src/test", "examples") for file in (sdk / folder).rglob("*.java")]
            tools.build(*tools.JAVAC, "-cp", jars, "-sourcepath", "src/main/java", "-d", "classes", *sources, cwd=sdk)

        dropped = compile_tests(sdk, r"^(src/test/\S+\.java):\d+: error", compile_all)
        tools.build(*tools.JAVAC, *tools.JAVA_LINTS, "-cp", jars, "-d", sdk / "classes", RUNNERS / "Verdicts.java")
        properties = (f"-Dbasedir={sdk}", f"-Djava.io.tmpdir={tools.SCRATCH}")
        return [*tools.JAVA, "-cp", f"{sdk}/classes:{sdk}/src/main/resources:{jars}", *properties], dropped

    def python(self) -> list[Test]:
        return self._unittest(self.sdks / "python", self.env, "discover", "-s", "tests", "-t", ".")

    def pages(self) -> list[Test]:
        return self._unittest(self.sdks, self.env, "test_pages")

    def python_middleware(self) -> Iterator[Test]:
        report = self.sdks / "pytest.xml"
        env = self.env | {"PYTEST_ADDOPTS": f"--junit-xml='{report}' --tb=short --continue-on-collection-errors"}
        output = output_of(self.sdks / "python/tasks", self._prepared("python"), "test", cwd=self.sdks, env=env)
        assert report.exists(), output
        return verdicts.of_pytest(report)

    def typescript(self) -> list[Test]:
        return self._node(self.env, (it for it in self.sdks.glob("typescript/test/*.test.js") if it.name != "frozen.test.js"))

    def typescript_middleware(self) -> Iterator[Test]:
        npm = self._prepared("typescript") / "npm"
        yield from self._node(self.env, npm.glob("sdk/typescript/test-frameworks/*.test.js"))

        options = ("--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node")
        ran = run(npm / "node_modules/.bin/tsc", *options, *npm.glob("sdk/typescript/test/types/*"), cwd=npm, check=False)
        yield Test("test/types: compiles", "failed" if ran.returncode else "passed", ran.stdout)

    def frozen_node(self) -> Iterator[Test]:
        with nodes.three_nodes(self.program, self.sdks) as env:
            yield from self._unittest(self.sdks / "python", env, "tests.frozen_node")
        with nodes.three_nodes(self.program, self.sdks) as env:
            yield from self._node(env, [self.sdks / "typescript/test/frozen.test.js"])

    def go(self) -> Iterator[Test]:
        sdk = self.sdks / "go"
        test = ("go", "test", "-vet=off", "-count=1", "./...")
        yield from compile_tests(sdk, r"^(\S+_test\.go):\d+:\d+: ", lambda: tools.build(*test, "-exec=true", cwd=sdk))

        # Most of the cases wait for a lease, so all run at once.
        yield from verdicts.of_go(output_of(*test, "-json", "-parallel=64", cwd=sdk, env=self.env | tools.GO_ENV))

    def java(self) -> list[Test]:
        java, dropped = self._java
        return dropped + verdicts.of_runner(output_of(*java, "Verdicts", cwd=self.sdks / "java", env=self.env))

    def http_cases(self) -> list[Test]:
        tools.build("go", "build", "./internal/cmd/subject", cwd=self.sdks / "go")
        commands = {
            "go": [f"{self.sdks}/go/subject", f"{self.sdks}/http-cases.json"],
            "servlet": [*self._java[0], "hapax.harness.Subject"],
        }
        for language in ("python", "typescript"):
            tasks = (f"{self.sdks}/{language}/tasks", str(self._prepared(language)))
            commands |= {name: [*tasks, "subject", name] for name in run(*tasks, "subjects").stdout.split()}

        with TemporaryDirectory() as directory:
            command = (sys.executable, RUNNERS / "http_cases.py", self.program, directory, json.dumps(commands))
            env = {"PYTHONPATH": str(self.sdks)}
            return verdicts.of_runner(output_of(*command, cwd=self.sdks, env=env))

    def rust(self) -> Iterator[Test]:
        work = tools.WORK / "compat" / self.release / "rust"
        tree.with_released_rust_tests(self.release, work / "tree")
        client = ("--locked", "--target-dir", work / "target", "-p", "hapax-client", "--features", "testing,tower")
        tools.build("cargo", "build", *client, "--examples", "--test", "scripted", cwd=work / "tree")
        return verdicts.of_cargo(output_of("cargo", "test", *client, "--test", "scripted", cwd=work / "tree", env={}))


SUITES: dict[str, Callable[[Suites], Iterable[Test]]] = {
    "python": Suites.python,
    "typescript": Suites.typescript,
    "pages": Suites.pages,
    "go": Suites.go,
    "java": Suites.java,
    "python-middleware": Suites.python_middleware,
    "typescript-middleware": Suites.typescript_middleware,
    "frozen-node": Suites.frozen_node,
    "http-cases": Suites.http_cases,
    "rust": Suites.rust,
}
#: The suites that each release has.
RELEASED = {"946a75a": ("python", "typescript", "pages"), "7543b62c": tuple(SUITES)}
