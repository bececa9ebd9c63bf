#!/usr/bin/env python3
"""Replaces real Nacos servers by muster while real clients use them, and goes back."""

import argparse
import contextlib
import shutil
import sys
import time
import traceback
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
import programs
import scale
from bad_day import BadDay
from scenario import Migration
from sides import COMPAT, Registries

VERSIONS = ["2.2.4", "3.1.0", "1.4.1"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=Path, help="the program")
    parser.add_argument("versions", nargs="*", help=f"of Nacos: {', '.join(VERSIONS)}; all by default")
    parser.add_argument("--short", action="store_true", help="one node, one version, clients in Java, and no faults")
    parser.add_argument("--scale", action="store_true", help="only measure a link with 20,000 instances")
    parser.add_argument("--instances", type=int, help="the instances that move; 1,000 by default, and 50 with --short")
    parser.add_argument("--starter", type=Path, help="starts another build of Nacos, with the arguments of ../nacos/server.sh")
    parser.add_argument("--bad-day", action="store_true", help="only restores, changed accounts, and an edit that Nacos forgets")
    given = parser.parse_args()
    is_small = given.short or given.scale or given.bad_day
    kinds = ["java1", "java2"] + ([] if is_small else ["go", "python"])
    failed = 0
    for version in given.versions or VERSIONS[: 1 if is_small else None]:
        folder = COMPAT / ".cache/migration" / f"{version}{'-bad-day' * given.bad_day}"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        print(f"Nacos {version}; the logs are in {folder}", flush=True)
        commands = programs.build(kinds, folder)
        with contextlib.ExitStack() as stack:
            sides = Registries(given.muster.resolve(), version, 1 if is_small else 3, folder, stack, given.starter)
            if given.scale:
                scale.measure(sides, commands, stack)
            else:
                kind = BadDay if given.bad_day else Migration
                failed += play(kind(sides, commands, given.short, given.instances or (50 if given.short else 1_000), stack))
    if failed:
        raise SystemExit(f"{failed} steps have failed")


def play(migration: Migration) -> int:
    """Runs all steps, and returns the number of those that have failed."""
    failed = 0
    for step in migration.steps():
        begun, name = time.monotonic(), step.__name__.replace("_", " ")
        try:
            figures = step()
        except AssertionError:
            print(f"FAILED {name}\n{traceback.format_exc()}{migration.sides.run('migrate', 'status').stdout}", flush=True)
            print(migration.sides.run("changes", "--count", "20").stdout, flush=True)
            for fault, count in migration.judge.faults.most_common(10):
                print(f"{migration.judge.first_at[fault]}  {fault}; lists: {count}", flush=True)
            migration.judge.faults.clear()
            failed += 1
        else:
            print(f"ok {time.monotonic() - begun:3.0f} s  {name}" + (f": {figures}" if figures else ""), flush=True)
    return failed


if __name__ == "__main__":
    main()
