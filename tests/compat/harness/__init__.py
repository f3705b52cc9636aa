"""Runs any release of `hapax` from outside. Only the standard library of Python 3.15 is needed."""

import os
import tempfile
from pathlib import Path
from typing import Any

Json = Any

# A node refuses a directory in memory, which /tmp often is.
tempfile.tempdir = os.environ.get("TMPDIR", "/var/tmp")

COMPAT = Path(__file__).resolve().parents[1]
REPOSITORY = COMPAT.parents[1]
#: The releases, oldest first. Each has a directory of fixtures.
RELEASES = ("88fed89", "946a75a", "7543b62c", "c6e97919")
#: The release whose programs must keep working, and its protocol version.
LAST_RELEASE, LAST_PROTOCOL = RELEASES[-1], 5
LAST = COMPAT / LAST_RELEASE
PROGRAMS = LAST / "programs"
