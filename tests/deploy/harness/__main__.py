"""Runs the named tests, or all, and counts them as `cargo test` does."""

import sys
import unittest

loader = unittest.defaultTestLoader
suite = loader.loadTestsFromNames(sys.argv[1:]) if sys.argv[1:] else loader.discover(".")
result = unittest.TextTestRunner(verbosity=2).run(suite)
failed, skipped = len(result.failures) + len(result.errors), len(result.skipped)
print(
    f"test result: {'FAILED' if failed else 'ok'}. {result.testsRun - failed - skipped} passed; {failed} failed; {skipped} ignored;"
)
sys.exit(bool(failed))
