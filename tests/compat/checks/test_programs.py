"""Programs that were written against a release still work. (The one in Rust is among the tests of the client.)"""

import shutil
import sys
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory

from harness import COMPAT, PROGRAMS, shapes
from harness.cluster import serving, write_configs
from harness.processes import run

from . import TODAY


class Programs(unittest.TestCase):
    def test_scripts_find_every_flag_status_member_and_metric(self) -> None:
        found = shapes.observe(TODAY.program)
        for kind, lines in found.items():
            with self.subTest(kind):
                promised = (COMPAT / f"946a75a/shapes/{kind}.txt").read_text().splitlines()
                self.assertGreater(len(promised), 50)
                gone = [line for line in promised if line not in lines]
                self.assertFalse(gone, "\n" + "\n".join(gone))

    def test_services_in_python_and_typescript_compile_and_run(self) -> None:
        with TemporaryDirectory() as name:
            directory = Path(name)
            (directory / "package.json").write_text('{"type": "module"}')
            run("npm", "install", "--silent", "--no-audit", "--no-fund", "typescript@~5.9", "@types/node@20", cwd=directory)
            TODAY.install_typescript_sdk(directory)
            shutil.copy(PROGRAMS / "payments.ts", directory)
            options = ("--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node")
            run(directory / "node_modules/.bin/tsc", *options, "payments.ts", cwd=directory)
            write_configs(directory, 1)
            with serving(TODAY.program, directory) as cluster:
                with self.subTest("TypeScript"):
                    run("node", directory / "payments.js", env=cluster.env)
                with self.subTest("Python"):
                    run(sys.executable, PROGRAMS / "payments.py", env=cluster.env | {"PYTHONPATH": str(TODAY.sdks / "python")})
