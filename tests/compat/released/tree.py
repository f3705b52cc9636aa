"""Trees that join the tests of a release with today's code."""

import re
import shutil
from pathlib import Path
from tempfile import NamedTemporaryFile

from harness import REPOSITORY
from harness.processes import run

#: The files of the SDKs themselves. All others are tests, or what tests use.
SDK_CODE = re.compile(
    r"""src/sdk/(
        python/(hapax/|pyproject\.toml)
      | typescript/(?!test[-/]|tools/|examples/|tasks$|README\.md$)
      | go/(?!.*_test\.go$|examples/|internal/(cmd|testkit)/|README\.md$)
      | java/src/main/
    )""",
    re.VERBOSE,
)
RUST_TESTS = ("src/client/tests/scripted", "src/client/examples")


def extract(release: str, directory: Path, *paths: str) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    with NamedTemporaryFile() as archive:
        run("git", "archive", "--output", archive.name, release, *paths, cwd=REPOSITORY)
        run("tar", "--extract", "--no-same-owner", "--file", archive.name, "--directory", directory)


def copy_todays(directory: Path, wanted: re.Pattern[str]) -> None:
    """Copies files of the working tree, whether they are committed or not."""
    names = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", cwd=REPOSITORY).stdout.split("\0")
    for name in filter(wanted.match, names):
        if (REPOSITORY / name).is_file():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(REPOSITORY / name, directory / name)


def with_todays_sdks(release: str, directory: Path) -> Path:
    """Returns `src/sdk` of a tree in which no code of the release's SDKs is left. Some tests read the release's manual."""
    extract(release, directory, "src/sdk", "docs", "README.md")
    for file in list(directory.rglob("*")):
        if file.is_file() and SDK_CODE.match(str(file.relative_to(directory))):
            file.unlink()
    copy_todays(directory, SDK_CODE)
    return directory / "src/sdk"


def with_released_rust_tests(release: str, directory: Path) -> None:
    """Makes today's workspace with the client's tests and examples of the release. Files keep their times, for cargo."""
    shutil.rmtree(directory, ignore_errors=True)
    copy_todays(directory, re.compile(""))
    extract(release, directory, *RUST_TESTS)

    # Their fake node lists each message of `hapax_wire`, whose enum the client does not export. None of them may send a newer one.
    world = directory / "src/client/tests/scripted/world.rs"
    arm = "ToServer::Calls(calls) => {"
    world.write_text(world.read_text().replace(arm, f"ToServer::ShardsAsk(_) => unreachable!(),\n{arm}"))
