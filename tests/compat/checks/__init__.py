"""Today's program and SDKs against the fixtures of every release. `tests/compat/check` runs these, and sets the variables."""

import os
from pathlib import Path

from harness import REPOSITORY
from harness.callers import Release

TODAY = Release(Path(os.environ["COMPAT_PROGRAM"]), Path(os.environ.get("COMPAT_SDKS", REPOSITORY / "src/sdk")))
