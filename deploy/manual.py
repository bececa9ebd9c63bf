#!/usr/bin/env python3
"""Builds the manual as a site with search, in target/manual. docs/README.md is its menu. `.ci/run --full manual` installs MkDocs and runs this."""

import logging
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from mkdocs.commands.build import build
from mkdocs.config import load_config

ROOT = Path(__file__).resolve().parent.parent
INDEX = Path("docs/README.md")

Menu = dict[str, dict[str, str]]


def read_menu() -> Menu:
    """Returns the headings of the index, each with the titles and paths of its pages."""
    menu: Menu = {}
    for section in INDEX.read_text().split("\n## ")[1:]:
        links = re.findall(r"\[(.+?)]\((.+?)\)", section)
        menu[section.splitlines()[0]] = {title: os.path.normpath(INDEX.parent / target) for title, target in links}
    return menu


def copy_sources(folder: Path) -> None:
    """Copies the pages and the files that they link to. The paths stay, so that the same links work in the repository and on the site."""
    pages = subprocess.check_output(["git", "ls-files", "*.md"], text=True).splitlines()
    for page in map(Path, pages):
        linked = [page.parent / target for target in re.findall(r"]\(([^)#:]+)[)#]", page.read_text())]
        for file in filter(Path.is_file, [page, *linked]):
            copy = folder / file.resolve().relative_to(ROOT)
            copy.parent.mkdir(parents=True, exist_ok=True)
            if file.suffix == ".md":
                # The mark is for tests/interfaces/tutorial/run.py. With it, MkDocs would not recognize the block of code.
                copy.write_text(re.sub(r"(?m)^```console terminal=\d$", "```console", file.read_text()))
            else:
                shutil.copyfile(file, copy)


def anchor(heading: str, separator: str) -> str:
    """Returns the anchor that GitHub gives to a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def main() -> None:
    os.chdir(ROOT)
    logging.basicConfig()
    menu = read_menu()
    listed = {Path(path) for pages in menu.values() for path in pages.values()}
    current = {page for page in INDEX.parent.rglob("*.md") if page.parent.name != "adr"}
    if missing := current - listed - {INDEX}:
        sys.exit(f"{INDEX} lacks {', '.join(sorted(map(str, missing)))}")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        copy_sources(folder / "docs")
        (folder / "mkdocs.yml").write_text("site_name: muster\n")
        config = load_config(
            str(folder / "mkdocs.yml"),
            site_dir=str(ROOT / "target/manual"),
            nav=[{heading: [{title: path} for title, path in pages.items()]} for heading, pages in menu.items()],
            # The highlighter would be loaded from another host.
            theme={"name": "readthedocs", "highlightjs": False},
            # Python-Markdown alone knows neither blocks of code in lists, nor lists that are indented by less than four spaces.
            markdown_extensions=[{"toc": {"slugify": anchor}}, "pymdownx.superfences", "mdx_truly_sane_lists"],
            exclude_docs="!.*",
            validation={"anchors": "warn"},
            strict=True,
        )
        build(config)
    print("wrote target/manual; `python3 -m http.server --bind 127.0.0.1 --directory target/manual` serves it")


if __name__ == "__main__":
    main()
