#!/usr/bin/env python3
"""notices.py FOLDER: writes THIRD-PARTY-NOTICES.txt, with the licences of the third-party code in the program, to FOLDER.

cargo-bundle-licenses lists the crates for all systems, and finds their licence texts. The first run compiles it into target/tools. This
script adds what that tool does not look for: code that a crate bundles, the console's editor, and the libraries of the toolchain.
"""

import html
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
TOOLS = ROOT / "target/tools"
TOOL_VERSION = "5.0.0"
NOTICES = "THIRD-PARTY-NOTICES.txt"
HEADER = """muster contains software of others, under the licences below. Each text follows the components that it applies to.
The list covers all systems that muster can be built for, so your build contains only a part of these components.
"""
NOTICE_NAME = re.compile(r"\.?(licen[cs]es?|copying|copyright|notice)([-._].*)?", re.IGNORECASE)
# The C libraries that are linked statically. Debian installs these files with the compilers for such builds.
C_LIBRARIES = {
    "musl, in the static build": Path("/usr/share/doc/musl/copyright"),
    "MinGW-w64, in the build for Windows": Path("/usr/share/doc/mingw-w64-common/copyright"),
}

Json = dict[str, Any]


@dataclass
class Component:
    title: str
    texts: list[str]


def output(*command: str | Path) -> str:
    """Runs a command in the folder of the server's crate, which makes that crate the root of the dependencies."""
    # The tool logs each text that it does not recognize or find. `render` fails if a component ends up without a text.
    environment = {**os.environ, "RUST_LOG": "off"}
    return subprocess.check_output(command, cwd=ROOT / "crates/server", env=environment, encoding="utf-8")


def read(file: Path) -> str:
    return file.read_text(encoding="utf-8", errors="replace")


def notice_files(folder: Path) -> Iterator[Path]:
    """Returns all notices in the sources of a crate. The tool takes one for each licence, and misses those of bundled C code."""
    for file in sorted(folder.rglob("*")):
        is_notice = any(NOTICE_NAME.fullmatch(part) for part in file.relative_to(folder).parts)
        if is_notice and file.is_file() and file.suffix != ".rs":
            yield file


def crate(library: Json, package: Json, rust_docs: Path) -> Component:
    """`library` is the crate as the tool describes it, and `package` as cargo does."""
    title = f"{package['name']} {package['version']} ({library['license']}) {library['repository']}".strip()
    texts = [licence["text"] for licence in library["licenses"] if licence["text"] != "NOT FOUND"]
    texts += map(read, notice_files(Path(package["manifest_path"]).parent))
    if texts:
        return Component(title, texts)
    # Some crates declare a licence, but are published without its text. Rust comes with the standard texts of the common licences.
    authors = ", ".join(package["authors"]) or f"the authors of {package['name']}"
    title += f"\n    By {authors}. The crate has no licence file, so this is the standard text."
    standard = [rust_docs / "licenses" / f"{licence['license']}.txt" for licence in library["licenses"]]
    missing = [file.stem for file in standard if not file.exists()]
    if missing and " AND " in library["license"]:
        sys.exit(f"no text of {', '.join(missing)} was found for {package['name']}")
    return Component(title, [read(file) for file in standard if file.exists()])


def crates(rust_docs: Path) -> Iterator[Component]:
    # Before the tool, which would update an outdated Cargo.lock.
    metadata = json.loads(output("cargo", "metadata", "--locked", "--format-version=1"))
    packages = {(package["name"], package["version"]): package for package in metadata["packages"]}
    output("cargo", "install", "--quiet", "--debug", "--locked", "--root", TOOLS, f"cargo-bundle-licenses@{TOOL_VERSION}")
    bundle = json.loads(output(TOOLS / "bin/cargo-bundle-licenses", "--format=json"))
    for library in bundle["third_party_libraries"]:
        package = packages[library["package_name"], library["package_version"]]
        # A crate without a source belongs to this repository.
        if package["source"]:
            yield crate(library, package, rust_docs)


def editor() -> Component:
    """The editor's build.sh writes the licences of its packages into a comment at the start of the bundle."""
    bundle = read(ROOT / "crates/api/console/assets/editor/bundle.js")
    comment = re.search(r"^/\*!.*?\n(.*?)^\*/", bundle, re.DOTALL | re.MULTILINE)
    return Component("CodeMirror, the editor of the console", [comment[1]] if comment else [])


def toolchain(rust_docs: Path) -> Iterator[Component]:
    page = read(rust_docs / "COPYRIGHT-library.html")
    text = html.unescape(re.sub(r"<[^>]*>", "", page))
    yield Component("The standard library of Rust", [re.sub(r"\n\s*\n", "\n\n", text)])
    yield from (Component(title, [read(file)]) for title, file in C_LIBRARIES.items() if file.exists())


def render(components: list[Component]) -> str:
    """Prints each text once, below the components that share it. Fails if a component has no text."""
    sections: dict[str, tuple[str, set[str]]] = {}
    for component in components:
        texts = [text for text in component.texts if text.strip()]
        if not texts:
            sys.exit(f"no licence text was found for {component.title.splitlines()[0]}")
        for text in texts:
            # Many copies of a licence differ only in their white space.
            _, titles = sections.setdefault(" ".join(text.split()), (text, set()))
            titles.add(component.title)
    lines = [HEADER]
    for text, titles in sections.values():
        lines += ["=" * 100, *sorted(titles), "-" * 100, *text.strip("\r\n").splitlines(), ""]
    return "\n".join(lines)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    rust_docs = Path(output("rustc", "--print", "sysroot").strip(), "share/doc/rust")
    if not (rust_docs / "COPYRIGHT-library.html").exists():
        sys.exit(f"{rust_docs} lacks the licences of the standard library: install Rust with rustup")
    text = render([*crates(rust_docs), editor(), *toolchain(rust_docs)])
    Path(sys.argv[1], NOTICES).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
