"""Today's program and SDKs against the fixtures of every release. `tests/compat/check` runs these, and sets the variable."""

import os
from pathlib import Path

from harness import REPOSITORY
from harness.callers import Release

TODAY = Release(Path(os.environ["COMPAT_PROGRAM"]), REPOSITORY / "src/sdk", is_today=True)
