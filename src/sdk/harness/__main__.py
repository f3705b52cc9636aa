"""`check-frameworks`: runs one check. Its last line counts like those of `cargo test`."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from . import consumers, matrix, queues, shops, stripe_clients, subjects
from .cluster import running_cluster
from .languages import Languages
from .processes import Result


def bench(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    with running_cluster(program, directory) as cluster:
        for language in languages.chosen():
            print(language.prepared().run("bench", env={"HAPAX_NODES": cluster.nodes}), end="", flush=True)
            yield Result(f"{language.name}: bench")


def main() -> int:
    checks = {"cases": subjects.check, "shops": shops.check, "stripe": stripe_clients.check, "bench": bench,
              "matrix": matrix.check, "matrix-sample": matrix.check_sample, "queues": queues.check,
              "consumers": consumers.check, "consumers-sample": consumers.check_sample}
    parser = argparse.ArgumentParser(prog="check-frameworks")
    parser.add_argument("check", choices=checks)
    parser.add_argument("program", help="target/debug/hapax-under-test")
    parser.add_argument("names", nargs="*", help="languages or frameworks; default: all")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    os.environ.pop("PYTHONPATH", None)
    program = os.path.abspath(shutil.which(arguments.program) or arguments.program)
    passed = failed = 0
    with tempfile.TemporaryDirectory(prefix="hapax-frameworks-") as name:
        for result in checks[arguments.check](program, Languages(Path(name), arguments.names), Path(name)):
            if result.failure is None:
                passed += 1
            else:
                failed += 1
                print(f"FAILED {result.name}: {result.failure}", flush=True)
    is_good = passed > 0 and failed == 0
    print(f"test result: {'ok' if is_good else 'FAILED'}. {passed} passed; {failed} failed; 0 ignored;")
    return 0 if is_good else 1


sys.exit(main())
