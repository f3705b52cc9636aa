"""Writes the Go modules as a directory for GOPROXY, under the repository's address: `go_proxy.py ADDRESS [VERSION SOURCES OUT]`.

In the sources the module is named `hapax`, which `go get` cannot fetch. With the address alone, it prints the module's path."""

import json
import re
import sys
import zipfile
from pathlib import Path

NESTED = ("hapaxgin", "hapaxpgx")


def module_path(address: str) -> str:
    path = re.sub(r"^https?://|(\.git)?/*$", "", address)
    if not re.fullmatch(r"[a-z0-9-]+(\.[a-z0-9-]+)+(/[\w~-]+(\.[\w~-]+)*)+", path, re.ASCII):
        raise SystemExit(f"error: {address!r} is not a repository's address, such as https://example.com/team/hapax")
    return path


def renamed(file: Path, root: str) -> bytes:
    text = file.read_text(encoding="utf-8")
    if file.suffix == ".go":
        text = re.sub(r'^(\t|import )"hapax(?=(/[\w/]+)?"$)', rf'\1"{root}', text, flags=re.M).replace("[hapax/", f"[{root}/")
    elif file.name == "go.mod":
        text = re.sub(r"^(module |\t)hapax\b", rf"\g<1>{root}", re.sub(r"\nreplace .*\n", "", text), flags=re.M)
    return text.encode()


def files_of(directory: Path) -> dict[str, Path]:
    """Those of one module, without the modules below it."""
    inner = [it.parent for it in directory.glob("*/**/go.mod")]
    own = (it for it in directory.rglob("*") if it.is_file() and not any(map(it.is_relative_to, inner)))
    return {str(it.relative_to(directory)): it for it in own}


def write(out: Path, module: str, version: str, files: dict[str, bytes]) -> None:
    folder = out / re.sub("[A-Z]", lambda letter: "!" + letter[0].lower(), module) / "@v"
    folder.mkdir(parents=True)
    (folder / "list").write_text(version + "\n")
    (folder / f"{version}.info").write_text(json.dumps({"Version": version}))
    (folder / f"{version}.mod").write_bytes(files["go.mod"])
    with zipfile.ZipFile(folder / f"{version}.zip", "w") as archive:
        for name in sorted(files):
            archive.writestr(zipfile.ZipInfo(f"{module}@{version}/{name}"), files[name], zipfile.ZIP_DEFLATED)


def main() -> None:
    root = module_path(sys.argv[1])
    if not sys.argv[2:]:
        print(root)
        return

    sources = Path(sys.argv[3])
    licences = {it.name: it for it in sources.glob("LICENSE-*")}
    for module, directory in ((root, sources), *((f"{root}/{it}", sources / it) for it in NESTED)):
        files = {name: renamed(file, root) for name, file in (files_of(directory) | licences).items()}
        write(Path(sys.argv[4]), module, f"v{sys.argv[2]}", files)


if __name__ == "__main__":
    main()
