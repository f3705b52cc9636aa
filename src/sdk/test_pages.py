"""Every example of the pages about SDKs is run as it stands, twice: the second time, nothing is charged."""

import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
GUIDES = HERE.parents[1] / "docs/guides"
#: Each page, and the language in which it must have an example.
PAGES = {
    HERE / "python/README.md": "python",
    HERE / "typescript/README.md": "js",
    GUIDES / "recover.md": "python",
    GUIDES.parent / "reference/sdks.md": "js",
    GUIDES.parent / "reference/python.md": "python",
    GUIDES / "any-language.md": "sh",
}
RUNS = {
    "python": [sys.executable, "-"],
    "js": ["node", "--input-type=module", "-"],
    "sh": ["sh", "-s"],
}


class Pages(unittest.TestCase):
    def test_every_example_runs(self) -> None:
        ran = set()
        for page in PAGES:
            for language, example in re.findall(r"^```(\w+)\n(.*?)^```$", page.read_text(), re.M | re.S):
                if language not in RUNS:
                    continue
                ran.add((page, language))
                with self.subTest(page=str(page.relative_to(HERE.parents[1])), example=example.splitlines()[0]):
                    first, second = (self.run_example(language, example) for _ in range(2))
                    self.assertTrue(first)
                    self.assertNotIn("charging", second)
        self.assertLessEqual(set(PAGES.items()), ran, "each page has examples in its language")

    def run_example(self, language: str, example: str) -> str:
        example = example.replace("http://127.0.0.1:7431", os.environ["HAPAX_NODES"])
        env = os.environ | {"PYTHONPATH": str(HERE / "python")}
        done = subprocess.run(
            RUNS[language], input=example, text=True, capture_output=True, cwd=HERE / "typescript", env=env, timeout=60
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        return done.stdout
