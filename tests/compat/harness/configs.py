"""Configuration files, and what a program makes of them."""

import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

from .cluster import serving, write_configs
from .processes import run


def files(release: Path) -> list[Path]:
    """The files of nodes and gateways in a release's fixtures."""
    return sorted(file for kind in ("node", "gateway") for file in release.glob(f"config/{kind}-*.toml"))


def output(program: Path, file: Path, *arguments: str) -> tuple[str, str]:
    """Standard output and error of `hapax server` or `hapax gateway`, with a copy of the file in an empty directory."""
    with TemporaryDirectory() as directory:
        shutil.copy(file, directory)
        role = "gateway" if file.name.startswith("gateway") else "server"
        ran = run(program, role, "--config", file.name, *arguments, cwd=Path(directory))
        return ran.stdout.replace(directory + "/", ""), ran.stderr


def policies(program: Path, file: Path) -> str:
    """The policies of a new cluster after `hapax policy set`."""
    with TemporaryDirectory() as directory:
        write_configs(Path(directory), 1)
        with serving(program, Path(directory)) as cluster:
            run(program, "policy", "set", file, "--replaces", "0", env=cluster.env)
            return run(program, "policy", "show", env=cluster.env).stdout
