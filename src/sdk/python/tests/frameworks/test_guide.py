"""The guide shows the shops as they are, and its test of one passes with the fixtures."""

import os
import re
from pathlib import Path

import pytest

from hapax.testing import fresh_tenant, private_node

SDK = Path(__file__).parents[2]
GUIDE = "".join((SDK.parents[2] / f"docs/{part}/python-frameworks.md").read_text() for part in ["guides", "reference"])
BLOCKS = re.findall(r"^```python\n(.*?)^```$", GUIDE, re.MULTILINE | re.DOTALL)


@pytest.mark.parametrize("name", ["fastapi", "celery"])
def test_each_shop_is_shown(name):
    shop = (SDK / f"examples/{name}_shop.py").read_text()
    assert shop in BLOCKS
    assert len(shop.splitlines()) < 40


def test_the_shown_test_passes_again_in_a_fresh_tenant(hapax_node, monkeypatch):
    names, before = {}, dict(os.environ)
    exec(next(block for block in BLOCKS if "hapax_client" in block), names)
    for _ in range(2):
        with fresh_tenant(hapax_node) as client:
            names["test_a_retry_charges_once"](client, monkeypatch)
    assert dict(os.environ) == before


def test_a_missing_program_is_explained(tmp_path):
    with pytest.raises(FileNotFoundError, match="HAPAX_PROGRAM"), private_node(str(tmp_path / "hapax")):
        pytest.fail("it started")
