"""Configuration files, and what a program makes of them."""

from pathlib import Path
from tempfile import TemporaryDirectory

from . import LAST
from .cluster import serving, write_configs
from .processes import run

FILES = sorted(file for kind in ("node", "gateway") for file in LAST.glob(f"config/{kind}-*.toml"))


def output(program: Path, name: str, text: str, option: str) -> str:
    """What `hapax server` or `hapax gateway` prints with this file in an empty directory."""
    with TemporaryDirectory() as directory:
        Path(directory, name).write_text(text)
        role = "gateway" if name.startswith("gateway") else "server"
        ran = run(program, role, "--config", name, option, cwd=Path(directory))
        return ran.stdout.replace(directory + "/", "")


def policies(program: Path, file: Path, *flags: str) -> str:
    """The policies of a new cluster after `hapax policy set`."""
    with TemporaryDirectory() as directory:
        write_configs(Path(directory), 1)
        with serving(program, Path(directory)) as cluster:
            run(program, "policy", "set", file, "--replaces", "0", *flags, env=cluster.env)
            return run(program, "policy", "show", env=cluster.env).stdout
