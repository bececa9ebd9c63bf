#!/usr/bin/env python3
"""Runs the jobs that the manual teaches, as scripts.

A check may fail only if breaks.txt lists it, and then it must. Each script has its own namespaces for the network and for processes, so it reaches only
loopback, and its nodes end with it.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
SCRIPTS = HERE / "scripts"
# The end of the name of a script that the previous release does not have.
NEXT = ".next.sh"
STOPPED = "stops at a command"
SECONDS_MAX = 240
AT_ONCE = 4
# In memory, so that a busy disk causes no election.
SCRATCH = "/dev/shm"


class Result(NamedTuple):
    failures: set[str]
    output: str
    seconds: float


def run(script: Path, command: Path, node: Path) -> Result:
    begun = time.monotonic()
    with tempfile.TemporaryDirectory(dir=SCRATCH) as scratch:
        home, work = Path(scratch, "home"), Path(scratch, "work")
        home.mkdir()
        work.mkdir()
        (home / "muster").symlink_to(command)
        environment = {"PATH": f"{home}:{os.environ['PATH']}:/usr/sbin:/sbin", "HOME": str(home), "NODE_PROGRAM": str(node)}
        as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
        isolated = ["unshare", *as_root, "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        shell = ["sh", "-c", f'ip link set lo up && timeout {SECONDS_MAX} bash "$0"', str(script)]
        ended = subprocess.run(
            [*isolated, *shell], cwd=work, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
        )
        output = ended.stdout.decode(errors="replace")
        failed = set(re.findall(r"^FAILED: (.+)$", output, re.MULTILINE))
        logs = "".join(f"{log.name}:\n{log.read_text(errors='replace')[-1000:]}" for log in sorted(home.glob("*.log")))
    if ended.returncode:
        return Result(failed | {STOPPED}, output + logs, time.monotonic() - begun)
    return Result(failed, output, time.monotonic() - begun)


def listed(kind: str) -> dict[str, set[str]]:
    """Returns the failures that breaks.txt lists in lines of this kind, for the name of each script."""
    found: dict[str, set[str]] = {}
    for script, failure in re.findall(rf"^{kind} (\S+): (.+)$", (HERE / "breaks.txt").read_text(), re.MULTILINE):
        found.setdefault(script, set()).add(failure)
    if unknown := [script for script in found if script.endswith(NEXT) or not (SCRIPTS / script).exists()]:
        sys.exit(f"breaks.txt names scripts that the previous release does not have: {unknown}")
    return found


def passes(scripts: list[Path], command: Path, node: Path, breaks: dict[str, set[str]]) -> bool:
    if not scripts:
        sys.exit("there is no such script")
    # A script that waits for a polling client begins first, so that the others run meanwhile.
    scripts = sorted(scripts, key=lambda script: ("polling" not in script.name, script.name))
    with ThreadPoolExecutor(AT_ONCE) as pool:
        results = list(pool.map(lambda script: run(script, command, node), scripts))
    has_passed = True
    for script, result in zip(scripts, results, strict=True):
        expected = breaks.get(script.name, set())
        faults = [f"broken, but not in breaks.txt: {failure}" for failure in sorted(result.failures - expected)]
        faults += [f"in breaks.txt, but not broken: {failure}" for failure in sorted(expected - result.failures)]
        if faults:
            has_passed = False
            print(result.output)
        print(f"{'FAILED' if faults else 'ok':6} {result.seconds:3.0f} s  {script.name}", *faults, sep="\n    ")
    return has_passed


def program(text: str) -> Path:
    return Path(text).resolve(strict=True)


def record(released: Path) -> bool:
    """Makes today's scripts those of the previous release, if its program passes all their checks."""
    new = {script.with_name(script.name.removesuffix(NEXT) + ".sh"): script for script in SCRIPTS.glob(f"*{NEXT}")}
    if not passes([script for script in SCRIPTS.glob("*.sh") if script not in new], released, released, {}):
        return False
    for old, script in new.items():
        script.replace(old)
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=program)
    parser.add_argument("only", nargs="?", default="", help="only the scripts whose names contain this text")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--old-command", type=program, metavar="PROGRAM", help="the previous release, whose command line then runs its scripts")
    mode.add_argument("--record", action="store_true", help=f"the program is a new release: each script NAME{NEXT} replaces NAME.sh if it passes")
    given = parser.parse_args()
    scripts = [script for script in SCRIPTS.glob("*.sh") if given.only in script.name]
    if given.record:
        has_passed = record(given.program)
    elif given.old_command:
        released = [script for script in scripts if not script.name.endswith(NEXT)]
        has_passed = passes(released, given.old_command, given.program, listed("old-command"))
    else:
        has_passed = passes(scripts, given.program, given.program, listed("script"))
    sys.exit(0 if has_passed else 1)


if __name__ == "__main__":
    main()
