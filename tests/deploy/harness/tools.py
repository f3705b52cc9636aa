"""Runs programs, and waits for conditions."""

import functools
import os
import shutil
import subprocess
import tarfile
import tempfile
import time
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
PACKAGES = Path(os.environ["PACKAGES"])


def run(*command, check=True, timeout=300, **options):
    """Returns what the command printed; with `check=False`, the whole result."""
    ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=timeout, **options)
    if check and ran.returncode != 0:
        raise AssertionError(f"{ran.args} ended with {ran.returncode}:\n{ran.stdout}\n{ran.stderr}")
    return ran.stdout.strip() if check else ran


def start(test, log, *command):
    """Starts a program that runs until the test ends."""
    with open(log, "w") as output:
        process = subprocess.Popen([str(word) for word in command], stdout=output, stderr=subprocess.STDOUT)
    test.addCleanup(process.wait)
    test.addCleanup(process.kill)
    return process


def until(what, condition, seconds=120, interval=0.25):
    """Returns the first true value of the condition. An error of the network or of `run` counts as false."""
    deadline, last = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            if last := condition():
                return last
        except (OSError, AssertionError) as error:
            last = error
        time.sleep(interval)
    raise AssertionError(f"not within {seconds} s: {what} ({last})")


def needs(*tools):
    missing = [tool for tool in tools if not shutil.which(tool)]
    return unittest.skipIf(missing, f"{', '.join(missing)} is not installed")


def directory():
    """A new directory. `check` deletes it."""
    return Path(tempfile.mkdtemp())


def package(pattern):
    (found,) = PACKAGES.glob(pattern)
    return found


@functools.cache
def hapax():
    """The program of the tarball."""
    unpacked = directory()
    with tarfile.open(package("hapax-*-linux-*[0-9].tar.gz")) as archive:
        archive.extractall(unpacked)
    return next(unpacked.glob("*/hapax"))
