#!/usr/bin/env python3
"""Checks what `muster doctor` and the console say about each mishap, on a new reference deployment each, and that the advice repairs it."""

import argparse
import re
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
import accidents  # noqa: F401
import failures  # noqa: F401
import mistakes  # noqa: F401
from calm import CALM
from isolation import contain
from mishap import MISHAPS, Mishap
from operator_tools import OF_LOAD, Diagnosis, console_findings, doctor
from reference import Reference, reference
from testkit import eventually
from visit import Visit

# False in every mishap. `--force-open` is only for a cluster that cannot come back.
NEVER = "cannot be examined|founder|standing|force-open"


def until(what: str, look: Callable[[], Diagnosis], is_expected: Callable[[Diagnosis], object]) -> list[Diagnosis]:
    """Returns all that was seen on the way."""
    seen: list[Diagnosis] = []

    def is_reached() -> object:
        seen.append(look())
        return is_expected(seen[-1])

    try:
        eventually(what, is_reached, pause_s=1)
    except BaseException:
        print(seen[-1].output if seen else "")
        raise
    return seen


def check(deployment: Reference, mishap: Mishap) -> None:
    def names_cause(findings: list[str]) -> object:
        for finding in findings:
            assert not re.search(f"{NEVER}|{mishap.never}", finding), f"false advice: {finding}"
        first = next((finding for finding in findings if not OF_LOAD.search(finding)), "")
        return re.search(mishap.cause, first)

    seen = until("doctor names the cause", lambda: doctor(deployment, *mishap.words, machine=mishap.machine), lambda it: names_cause(it.findings))
    assert seen[-1].status == 1, seen[-1].output
    print("\n".join(f"- {finding}" for finding in seen[-1].findings))
    print(f"the slowest of {len(seen)} examinations took {max(it.seconds for it in seen):.1f} s")

    for number in mishap.consoles:

        def page(number: int = number) -> Diagnosis:
            findings = console_findings(deployment, deployment.nodes[number - 1])
            return Diagnosis(findings, "\n".join(findings), 0, 0)

        until(f"the console of node {number} names the cause", page, lambda it: names_cause(it.findings))

    mishap.repair(seen[-1].real_findings()[0])
    words = mishap.words if mishap.words_after is None else mishap.words_after
    until("doctor finds no problem after the repair", lambda: doctor(deployment, *words), Diagnosis.is_clear)


def run_each(program: Path, names: list[str], jobs: int) -> None:
    def passes(name: str) -> bool:
        ended = subprocess.run([sys.executable, __file__, program, "--one", name], capture_output=True, text=True, check=False)
        print(f"{'FAILED' if ended.returncode else 'ok'}: {name}\n{ended.stdout}{ended.stderr}", flush=True)
        return ended.returncode == 0

    with ThreadPoolExecutor(jobs) as pool:
        failed = [name for name, has_passed in zip(names, pool.map(passes, names), strict=True) if not has_passed]
    if failed:
        sys.exit(f"{len(failed)} of {len(names)} have failed: {' '.join(failed)}")
    print(f"all {len(names)} have passed")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    parser.add_argument("only", nargs="*", default=[""], help="only the checks whose names contain one of these texts")
    parser.add_argument("--jobs", type=int, default=2, help="how many deployments run at once")
    parser.add_argument("--list", action="store_true", help="list the mishaps")
    parser.add_argument("--leave", nargs=2, metavar=("MISHAP", "FOLDER"), help="set up a mishap for a person, with its tools in a new folder")
    parser.add_argument("--one", help=argparse.SUPPRESS)
    given = parser.parse_intermixed_args()
    if given.list:
        print("\n".join(f"{name:28} {set_up.__doc__}" for name, set_up in MISHAPS.items()))
    elif given.leave:
        name, folder = given.leave
        if name not in MISHAPS:
            parser.error("there is no such mishap")
        contain()
        with reference(given.muster) as deployment:
            mishap = MISHAPS[name](deployment)
            Visit(deployment, Path(folder).resolve()).serve((mishap.machine or deployment.clients).name, mishap.words)
    elif given.one:
        contain()
        with reference(given.muster) as deployment:
            if given.one in CALM:
                CALM[given.one](deployment)
            else:
                check(deployment, MISHAPS[given.one](deployment))
    else:
        names = [name for name in (*CALM, *MISHAPS) if any(text in name for text in given.only)]
        if not names:
            parser.error("there is no such check")
        run_each(given.muster, names, given.jobs)


if __name__ == "__main__":
    main()
