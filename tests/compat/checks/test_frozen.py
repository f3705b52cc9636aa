"""The fixtures of a release are never edited."""

import hashlib
import unittest

from harness import COMPAT, RELEASES


class Frozen(unittest.TestCase):
    def test_no_fixture_was_changed_added_or_removed(self) -> None:
        files = (file for release in RELEASES for file in (COMPAT / release).rglob("*") if file.is_file())
        found = {f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.relative_to(COMPAT)}" for file in files}
        listed = set((COMPAT / "SHA256SUMS").read_text().splitlines())
        self.assertGreater(len(listed), 30)
        self.assertEqual(found, listed, "fixtures stand for users' files, which nobody can edit: change the product instead")
