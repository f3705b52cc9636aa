"""Copies the manual to WORKDIR/pages as Zensical needs it, and writes its menu to WORKDIR/menu.yml: `stage.py WORKDIR`.

The manual is written for GitHub. Zensical has another dialect of Markdown, and cannot link to files outside its folder.
"""

import json
import os
import re
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import mdformat

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
LINK = re.compile(r"\]\(([^)#\s]+)([^)\s]*)\)")
FENCED = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
FENCE_OPTIONS = re.compile(r"^(```\w+),\S+$", re.MULTILINE)
ABOUT_THE_CODE = ("docs/internals/", "docs/ARCHITECTURE.md", "docs/verification.md", "src/", "tests/")
DIAGRAM = re.compile(r"^```mermaid$.*?^```$", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`[^`\n]+`")


def in_prose(text: str, change: Callable[[str], str]) -> str:
    """Changes what is outside the blocks of code."""
    return "".join(part if number % 2 else change(part) for number, part in enumerate(FENCED.split(text)))


def in_dialect(text: str) -> str:
    """Zensical needs empty lines around blocks and four spaces within a list, and would show the backslash of a `\\|` in code."""
    text = mdformat.text(text, extensions={"gfm", "mkdocs"}, options={"number": True})
    text = DIAGRAM.sub(r'<div class="diagram">\n\n\g<0>\n\n</div>', text)
    return in_prose(text, lambda prose: CODE.sub(lambda code: code[0].replace(r"\|", "|"), prose))


def front_matter(source: Path) -> str:
    """Zensical's search cannot rank a page lower, so it has only those for users."""
    is_for_users = source.suffix == ".md" and not str(source.relative_to(ROOT)).startswith(ABOUT_THE_CODE)
    return "" if is_for_users else "---\nsearch:\n  exclude: true\n---\n"


def place_of(source: Path) -> Path:
    """Where a file or folder of the repository is in the site."""
    if source.is_relative_to(DOCS) and source.is_file():
        return source.relative_to(DOCS)
    place = "repository" / source.relative_to(ROOT)
    return place if source.suffix == ".md" else place.with_name(f"{place.name}.md")


def as_page(source: Path) -> str:
    """The Markdown of a page, of a folder's list, or of a file's text."""
    if source.suffix == ".md":
        return source.read_text()
    title = f"# `{source.relative_to(ROOT)}`\n\n"
    if source.is_dir():
        names = sorted(it.name for it in source.iterdir() if not it.name.startswith((".", "__pycache__")))
        return title + "This folder of the repository has:\n\n" + "".join(f"- `{name}`\n" for name in names)
    return f"{title}```{source.suffix[1:]}\n{source.read_text()}\n```\n"


def stage(pages: Path) -> None:
    """Writes each file of the manual, and each one that a page links to."""
    sources = [it for it in sorted(DOCS.rglob("*")) if it.is_file() and not it.is_relative_to(DOCS / "site")]

    def relink(source: Path, link: re.Match[str]) -> str:
        target = (source.parent / link[1]).resolve()
        if "://" in link[1] or not target.exists():  # Zensical reports a missing one.
            return link[0]
        if target not in sources:
            sources.append(target)
        return f"]({os.path.relpath(place_of(target), place_of(source).parent)}{link[2]})"

    def convert(source: Path) -> str:
        text = FENCE_OPTIONS.sub(r"\1", as_page(source))
        return front_matter(source) + in_dialect(in_prose(text, lambda prose: LINK.sub(lambda link: relink(source, link), prose)))

    for source in sources:  # The list grows meanwhile.
        staged = pages / place_of(source)
        staged.parent.mkdir(parents=True, exist_ok=True)
        if staged.suffix == ".md":
            staged.write_text(convert(source))
        else:
            shutil.copyfile(source, staged)


def menu() -> list[Any]:
    """The sections of docs/README.md with their pages. The index of a further folder brings the pages of that folder."""
    index = (DOCS / "README.md").read_text()
    sections: list[Any] = [{"Start": "README.md"}]
    for section in index.split("\n## ")[1:]:
        names = list(dict.fromkeys(link[1] for link in LINK.finditer(section) if link[1].endswith(".md")))
        entries: list[Any] = []
        for name in names:
            others = sorted(str(it.relative_to(DOCS)) for it in (DOCS / name).parent.glob("*.md"))
            unlisted = [other for other in others if f"]({other})" not in index] if name.endswith("README.md") else []
            entries.append({Path(name).parent.name.capitalize(): [name, *unlisted]} if unlisted else name)
        sections.append({section.partition("\n")[0]: entries})
    return sections


if __name__ == "__main__":
    work = Path(sys.argv[1])
    stage(work / "pages")
    (work / "menu.yml").write_text(json.dumps({"nav": menu()}, indent=2))
