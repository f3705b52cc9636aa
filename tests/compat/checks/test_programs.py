"""Programs that were written against a release still work. (Those in Rust are among the tests of the client.)"""

import json
import sys
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory

from harness import COMPAT, PROGRAMS, services, shapes, stored
from harness.cluster import serving, write_configs
from harness.processes import run

from . import TODAY


class Programs(unittest.TestCase):
    maxDiff = None

    def test_scripts_find_every_flag_status_member_and_metric(self) -> None:
        found = shapes.observe(TODAY.program)
        for kind, lines in found.items():
            with self.subTest(kind):
                promised = sorted(shapes.promised(kind))
                self.assertGreater(len(promised), 50)
                gone = [line for line in promised if line not in lines]
                self.assertFalse(gone, "\n" + "\n".join(gone))

    def test_services_in_python_and_typescript_compile_and_run(self) -> None:
        with TemporaryDirectory() as name:
            directory = Path(name)
            script = services.compile_typescript(TODAY, PROGRAMS / "payments.ts", directory)
            write_configs(directory, 1)
            with serving(TODAY.program, directory) as cluster:
                with self.subTest("TypeScript"):
                    run("node", script, env=cluster.env)
                with self.subTest("Python"):
                    run(sys.executable, PROGRAMS / "payments.py", env=cluster.env | {"PYTHONPATH": str(TODAY.sdks / "python")})

    def assert_runs_and_replays(self, language: str) -> None:
        data = COMPAT / "7543b62c/data"
        then = {case: it for case, it in json.loads((data / "services.json").read_text()).items() if case.startswith(language)}
        self.assertGreater(len(then), 10)
        services.built(TODAY, language)
        with (
            stored.unpacked(data / "services.tar.xz") as directory,
            stored.fixed_date() as env,
            serving(TODAY.program, directory, env) as cluster,
        ):
            now = services.send(TODAY, cluster, ["stored", "new"], [language])
        replays = {case: {"reply": "replayed", "value": value} for case, value in then.items()}
        self.assertEqual(list(stored.differences(replays, now["stored"])), [])

        # The cases about results store no random receipt, so a new key must give the same value.
        fresh = {case: {"reply": "fresh", "value": value if "-result-" in case else None} for case, value in then.items()}
        self.assertEqual(list(stored.differences(fresh, now["new"])), [])

    def test_a_service_of_7543b62c_in_python(self) -> None:
        self.assert_runs_and_replays("python")

    def test_a_service_of_7543b62c_in_typescript(self) -> None:
        self.assert_runs_and_replays("typescript")

    def test_a_service_of_7543b62c_in_go(self) -> None:
        self.assert_runs_and_replays("go")

    def test_a_service_of_7543b62c_in_java(self) -> None:
        self.assert_runs_and_replays("java")
