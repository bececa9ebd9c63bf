#!/usr/bin/env python3
"""Runs the scripts that the manual of each release has taught, and today's, with a program.

A check may fail only if docs/operations/upgrades.md lists it as a contradiction, and then it must. Each script has its own namespaces for the network
and for processes, so it reaches only loopback, and its nodes end with it.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
TODAY = HERE / "scripts"
RELEASES = HERE / "releases"
CONTRADICTIONS = HERE.parent.parent / "docs/operations/upgrades.md"
HELPERS = "helpers"
SECONDS_MAX = 240
AT_ONCE = 4
# In memory, so that a busy disk causes no election.
SCRATCH = "/dev/shm"


class Result(NamedTuple):
    has_ended_well: bool
    failed_checks: set[str]
    output: str
    seconds: float


def name_of(script: Path) -> str:
    return f"{'today' if script.parent == TODAY else script.parent.parent.name}/{script.name}"


def contradictions() -> dict[str, set[str]]:
    """Returns the checks that fail on purpose, for the name of each script."""
    found: dict[str, set[str]] = {}
    for versions, script, check in re.findall(r"<!-- fails: ([\w,.-]+)/(\S+) (.+?) -->", CONTRADICTIONS.read_text()):
        for version in versions.split(","):
            found.setdefault(f"{version}/{script}", set()).add(check)
    return found


def text_of(script: Path) -> tuple[bytes, ...]:
    """Returns all that decides what a script does. Releases often have the same script, which runs only once."""
    return tuple(file.read_bytes() for file in [script, *sorted((script.parent / HELPERS).iterdir())])


def run(script: Path, program: Path) -> Result:
    begun = time.monotonic()
    with tempfile.TemporaryDirectory(dir=SCRATCH) as scratch:
        home, work = Path(scratch, "home"), Path(scratch, "work")
        home.mkdir()
        work.mkdir()
        (home / "muster").symlink_to(program)
        environment = {"PATH": f"{home}:{os.environ['PATH']}:/usr/sbin:/sbin", "HOME": str(home), "RELEASES": str(RELEASES)}
        as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
        isolated = ["unshare", *as_root, "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        shell = ["sh", "-c", f'ip link set lo up && timeout {SECONDS_MAX} bash "$0"', str(script)]
        ended = subprocess.run(
            [*isolated, *shell], cwd=work, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
        )
        output = ended.stdout.decode(errors="replace")
        failed = set(re.findall(r"^FAILED: (.+)$", output, re.MULTILINE))
        logs = "".join(f"{log.name}:\n{log.read_text(errors='replace')[-1000:]}" for log in sorted(home.glob("*.log")))
    return Result(ended.returncode == 0, failed, output + (logs if ended.returncode else ""), time.monotonic() - begun)


def faults_of(result: Result, expected: set[str]) -> list[str]:
    faults = [] if result.has_ended_well else ["it has stopped at a command"]
    faults += [f"this no longer holds: {check}" for check in sorted(result.failed_checks - expected)]
    return faults + [f"this is listed as a contradiction, but has not failed: {check}" for check in sorted(expected - result.failed_checks)]


def passes(scripts: list[Path], program: Path, expected: dict[str, set[str]]) -> bool:
    if not scripts:
        sys.exit("there is no such script")
    # A script that waits for a polling client begins first, so that the others run meanwhile.
    distinct = {text_of(script): script for script in sorted(scripts, key=lambda script: "polling" not in script.name)}
    with ThreadPoolExecutor(AT_ONCE) as pool:
        results = dict(zip(distinct, pool.map(lambda script: run(script, program), distinct.values()), strict=True))
    has_passed = True
    for script in scripts:
        result = results[text_of(script)]
        faults = faults_of(result, expected.get(name_of(script), set()))
        if faults:
            has_passed = False
            print(result.output)
        print(f"{'FAILED' if faults else 'ok':6} {result.seconds:3.0f} s  {name_of(script)}", *faults, sep="\n    ")
    return has_passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda text: Path(text).resolve(strict=True))
    parser.add_argument("only", nargs="?", default="", help="only the scripts whose names contain this text, such as today/")
    own = parser.add_mutually_exclusive_group()
    own.add_argument("--release", metavar="VERSION", help="the program is this release, and must pass all checks of its own scripts")
    own.add_argument("--record", metavar="VERSION", help="the same, but a release without scripts gets today's if it passes them")
    arguments = parser.parse_args()

    def selected(*folders: Path) -> list[Path]:
        return [script for folder in folders for script in sorted(folder.glob("*.sh")) if arguments.only in name_of(script)]

    if version := arguments.release or arguments.record:
        folder = RELEASES / version / "scripts"
        is_new = arguments.record and not folder.exists()
        has_passed = passes(sorted(TODAY.glob("*.sh")) if is_new else selected(folder), arguments.program, {})
        if is_new and has_passed:
            shutil.copytree(TODAY, folder)
    else:
        folders = [release / "scripts" for release in sorted(RELEASES.iterdir())]
        if lacking := [folder.parent.name for folder in folders if not folder.is_dir()]:
            sys.exit(f"these releases have no scripts: {lacking}")
        expected = contradictions()
        if unknown := expected.keys() - {name_of(script) for folder in folders for script in folder.glob("*.sh")}:
            sys.exit(f"{CONTRADICTIONS.name} names scripts that no release has: {sorted(unknown)}")
        has_passed = passes(selected(*folders, TODAY), arguments.program, expected)
    sys.exit(0 if has_passed else 1)


if __name__ == "__main__":
    main()
