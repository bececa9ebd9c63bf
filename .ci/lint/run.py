#!/usr/bin/env python3
"""Lints the Python, shell and JavaScript files of the repository, except those in exempt.txt.

Python gets ruff, and mypy unless it is a test. Shell gets shellcheck, and JavaScript gets eslint. The versions in requirements.txt and
package-lock.json are installed in target/lint. shellcheck is the package of the system, which apt installs if it is missing.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
TOOLS = ROOT / "target/lint"
# Folders with files that are built or downloaded.
SKIPPED = {".cache", ".git", ".venv", "node_modules", "target"}
SUFFIXES = {".py": "python", ".sh": "shell", ".bash": "shell", ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript"}
INTERPRETERS = {b"python": "python", b"python3": "python", b"sh": "shell", b"bash": "shell", b"node": "javascript"}
# Users run the examples and the scripts in deploy, also with the Python of Debian 12.
FOR_USERS = "per-file-target-version = {'examples/**' = 'py311', 'deploy/**' = 'py311'}"
RUFF = ["--target-version", "py" + (ROOT / ".python-version").read_text().strip().replace(".", ""), "--config", FOR_USERS]
# Strict, but code may use exempt modules and libraries that have no types.
MYPY = ["--strict", "--allow-untyped-calls", "--no-warn-return-any", "--follow-imports=silent", "--ignore-missing-imports"]

Command = list[str | Path]


def language(file: Path) -> str | None:
    """Returns the language of a file by its suffix, or by its first line if it has no suffix."""
    if file.suffix or not file.is_file():
        return SUFFIXES.get(file.suffix)
    with file.open("rb") as opened:
        shebang = re.match(rb"#! ?\S*/(?:env +(?:-S +)?)?(\w+)", opened.readline(200))
    return INTERPRETERS.get(shebang[1]) if shebang else None


def files() -> Iterator[Path]:
    """Returns the files below the current folder that are not exempt."""
    exempt = set((HERE / "exempt.txt").read_text().splitlines())
    for folder, folders, names in os.walk("."):
        folders[:] = set(folders) - SKIPPED
        yield from (file for name in names if str(file := Path(folder, name)) not in exempt)


def is_test(file: Path) -> bool:
    return "tests" in file.parts or file.stem.startswith("test_") or file.stem.endswith("_test")


def install(folder: Path, pins: list[str], *commands: Command) -> None:
    """Runs the commands in a new folder with copies of the pins, unless the folder was installed from the same pins."""
    stamp = folder / "stamp"
    wanted = "".join((HERE / pin).read_text() for pin in pins)
    if stamp.exists() and stamp.read_text() == wanted:
        return
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for pin in pins:
        shutil.copy(HERE / pin, folder)
    for command in commands:
        subprocess.run(command, cwd=folder, check=True)
    stamp.write_text(wanted)


def python(scripts: list[Path]) -> Iterator[Command]:
    folder = TOOLS / "python"
    pip: Command = [folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "--requirement", "requirements.txt"]
    install(folder, ["requirements.txt"], [sys.executable, "-m", "venv", "."], pip)
    yield [folder / "bin/ruff", "check", "--no-cache", *RUFF, *scripts]
    # One at a time, because scripts in different folders may have the same name.
    for script in scripts:
        if not is_test(script):
            yield [folder / "bin/mypy", *MYPY, "--cache-dir", folder / "cache", script]


def shell(scripts: list[Path]) -> Iterator[Command]:
    if not shutil.which("shellcheck"):
        apt = ["apt-get"] if os.geteuid() == 0 else ["sudo", "apt-get"]
        subprocess.run([*apt, "update", "-qq"], check=True)
        subprocess.run([*apt, "install", "-y", "-qq", "--no-install-recommends", "shellcheck"], check=True)
    yield ["shellcheck", "--external-sources", "--source-path=SCRIPTDIR", *scripts]


def javascript(scripts: list[Path]) -> Iterator[Command]:
    folder = TOOLS / "javascript"
    install(folder, ["package.json", "package-lock.json"], ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"])
    config = shutil.copy(HERE / "eslint.config.mjs", folder)
    yield [folder / "node_modules/.bin/eslint", "--config", config, "--max-warnings=0", *scripts]


def main() -> None:
    os.chdir(ROOT)
    languages = {file: language(file) for file in sorted(files())}
    failed = set()
    for name, linters in {"python": python, "shell": shell, "javascript": javascript}.items():
        scripts = [file for file, found in languages.items() if found == name]
        print(f"{name}: {' '.join(map(str, scripts)) or 'no files'}", flush=True)
        if scripts:
            failed |= {Path(command[0]).name for command in linters(scripts) if subprocess.run(command, check=False).returncode}
    if failed:
        sys.exit(f"FAILED: {', '.join(sorted(failed))}")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot install or start a linter: {error}")
