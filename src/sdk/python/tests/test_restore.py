"""A restore brings back a claim that was ended, and run again, after the backup. Its end may then arrive once more."""

import os
import re
import subprocess
import tempfile
import time
import unittest
import uuid
from pathlib import Path

import hapax
from hapax.testing import _free_base, _stop, _wait_until_ready

from .support import OPERATION

ENDS = {
    "verdict": lambda token, nonce: ("resolve", {"token": token, "verdict": "release", "reason": "not charged"}),
    "release": lambda token, nonce: ("release", {"token": token}),
    "give-up": lambda token, nonce: ("release", {"nonce": nonce}),
}


class Restore(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="hapax-")
        self.addCleanup(directory.cleanup)
        self.directory, self.base = Path(directory.name), _free_base()
        self.program = os.environ.get("HAPAX_PROGRAM") or "hapax"
        self.environment = {name: it for name, it in os.environ.items() if not name.startswith("HAPAX_")}
        self.client = hapax.Client(f"http://127.0.0.1:{self.base + 31}")

    def start(self, *arguments):
        with (self.directory / "log").open("wb") as log:
            node = subprocess.Popen([self.program, *arguments], env=self.environment, stdout=log, stderr=log)
        self.addCleanup(_stop, node)
        return node

    def command(self, *arguments):
        cluster = f"--cluster=127.0.0.1:{self.base + 1}"
        subprocess.run([self.program, cluster, *arguments], env=self.environment, check=True, capture_output=True)

    def restore(self):
        old, config = (self.directory / "dev/node-1/config.toml").read_text(), self.directory / "new.toml"
        config.write_text(re.sub(r'(?m)^id = ".*"', f'id = "{uuid.uuid4().hex}"', old).replace("dev/node-1/data", "new"))
        self.command("restore", self.directory / "backup", "--config", config)
        self.start("server", "--config", config)
        self.command("init")

    def call(self, key, verb, members):
        try:
            return self.client.call(verb, OPERATION, key, **members)
        except hapax.HapaxError as error:
            return error.answer

    def claim(self, key, **members):
        return self.call(key, "claim", {"request": 1, "lease_ms": 1000, **members})

    def test_a_repeated_end_does_not_free_the_doubt(self):
        node = self.start("dev", "--nodes", "1", "--dir", self.directory / "dev", "--base-port", str(self.base))
        self.assertTrue(_wait_until_ready(node, self.directory / "log"))
        ends = {}
        for key, end in ENDS.items():
            nonce = str(uuid.uuid4())
            ends[key] = end(self.claim(key, nonce=nonce, mark=True, not_after_ms=int(time.time() + 60) * 1000)["token"], nonce)
        for key in ENDS:
            self.assertEqual(self.call(key, "get", {"wait_ms": 5000})["state"], "in_doubt")
        self.command("backup", self.directory / "backup")

        for key in ENDS:
            self.assertIn(self.call(key, *ends[key])["reply"], ("resolved", "released"))
            done = {"token": self.claim(key)["token"], "outcome": "success", "result": "charged"}
            self.assertEqual(self.call(key, "complete", done)["reply"], "completed")
        _stop(node)
        self.restore()

        for key in ENDS:
            with self.subTest(key):
                self.assertEqual(self.claim(key)["reply"], "in_doubt")
                self.call(key, *ends[key])
                self.assertEqual(self.claim(key)["reply"], "in_doubt")
