"""Fails unless each page of the site has the tables, lists and code that GitHub shows of it: `compare.py SITE`."""

import re
import sys
from collections import Counter
from pathlib import Path

from markdown_it import MarkdownIt
from stage import DOCS

BLOCK = re.compile(r"<(table|tr|ol|ul|li|pre)[ >]")


def differences(site: Path) -> list[str]:
    found, github = [], MarkdownIt("commonmark").enable("table")
    for source in sorted(DOCS.rglob("*.md")):
        name = source.relative_to(DOCS)
        page = site / (name.with_name("index.html") if name.name == "README.md" else name.with_suffix(".html"))
        article = page.read_text().partition("<article")[2].partition("</article>")[0]
        wanted, drawn = (Counter(BLOCK.findall(it)) for it in (github.render(source.read_text()), article))
        if wanted != drawn:
            found.append(f"{name}: the site lacks {dict(wanted - drawn)}, and adds {dict(drawn - wanted)}")
    return found


if __name__ == "__main__":
    sys.exit("\n".join(differences(Path(sys.argv[1]))) or None)
