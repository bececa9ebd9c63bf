#!/usr/bin/env python3
"""Plays ordinary mishaps with real Java clients against muster and Nacos, and fails where muster is worse.

docs/reference/bad-days.md describes the scenes and the method. It needs root, a JDK, Maven, nft, nginx with its module `stream`, and MariaDB.
"""

import argparse
import os
import shutil
import subprocess
import sys
import time
import traceback
from contextlib import ExitStack
from http.client import HTTPException
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration")]
import report
from clusters import CACHE, Muster, Nacos
from isolation import contain
from jvms import build
from network import Network
from recording import Recording
from scenes import SCENES, Scene
from sides import COMPAT
from stage import Site, Stage

SIDES = ("nacos", "muster")
PAGE = COMPAT.parents[1] / "docs/reference/bad-days.md"


def play(site: Site, scene: Scene, name: str) -> Recording:
    site.network.set_rules()
    site.cluster.prepare(scene.has_logins)
    site.nginx.start(site.nginx.usual())
    stage = Stage(site, name)
    try:
        scene.play(stage)
    finally:
        site.network.set_rules()
        stage.close()
    recording = stage.recording
    assert recording.periods and recording.groups(), "nothing was counted"
    for period in recording.periods:
        for group in recording.groups():
            # A group makes at least 1.5 calls a second. With far fewer, its JVM was starved and could not see the mishap.
            assert len(recording.calls_of(group, period)) >= period.end - period.begin, f"{group} has made too few calls"
    return recording


def play_side(side: str, program: Path, scenes: list[Scene], results: Path) -> bool:
    """Plays the scenes on one cluster, and saves each recording. Returns whether all could be played."""
    folder = results / f"{side}-{scenes[0].name}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f"the logs of {side} are in {folder}", flush=True)
    plays = [(scene, name) for scene in scenes for name in scene.recording_names]
    for _, name in plays:
        report.save(results / f"{side}.json", name, None)
    build(folder)
    is_complete = True
    with ExitStack() as stack:
        network = Network(folder, stack)
        site = Site(Muster(network, program) if side == "muster" else Nacos(network))
        for scene, name in plays:
            begun = time.monotonic()
            try:
                recording = play(site, scene, name)
            except (AssertionError, OSError, HTTPException, subprocess.CalledProcessError):
                print(f"FAILED {side} {name} could not be played:\n{traceback.format_exc()}", flush=True)
                is_complete = False
                continue
            report.save(results / f"{side}.json", name, recording)
            print(f"{time.strftime('%T')} {side} {name}, {time.monotonic() - begun:.0f} s\n{report.one_side(recording)}", end="", flush=True)
    return is_complete


def judge(scenes: list[Scene], results: Path, writes_manual: bool) -> bool:
    """Prints the comparison of the saved recordings. Returns whether muster is nowhere worse."""
    nacos, muster = (report.load(results / f"{side}.json") for side in SIDES)
    missing = [scene.name for scene in scenes if any(name not in nacos or name not in muster for name in scene.recording_names)]
    rows = [row for scene in scenes if scene.name not in missing for row in report.compare_plays(scene, nacos, muster)]
    complaints = list(report.complaints(rows)) + [f"FAILED {name}: not played on both sides" for name in missing]
    print(report.table(rows), *complaints, sep="\n")
    if writes_manual and not missing:
        report.write_manual(PAGE, rows)
    return not complaints


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=Path, help="the program")
    parser.add_argument("scenes", nargs="*", help=f"by default all: {', '.join(SCENES)}")
    parser.add_argument("--side", choices=[*SIDES, "none"], help="play only this side, and take the saved results for the rest")
    parser.add_argument("--results", type=Path, default=CACHE / "bad-days", help="the folder for logs, nacos.json and muster.json")
    parser.add_argument("--write-manual", action="store_true", help=f"put the tables of all scenes into {PAGE.name}")
    given = parser.parse_intermixed_args()
    if unknown := set(given.scenes) - set(SCENES):
        parser.error(f"no scene is called {unknown.pop()}")
    if given.write_manual and given.scenes:
        parser.error("the manual needs all scenes")
    scenes = [scene for name, scene in SCENES.items() if name in given.scenes or not given.scenes]
    program, results = given.muster.resolve(), given.results.resolve()
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    contain()
    played = [play_side(side, program, scenes, results) for side in SIDES if given.side in (side, None)]
    # Nacos alone is only measured.
    is_good = given.side == "nacos" or judge(scenes, results, given.write_manual)
    sys.exit(0 if is_good and all(played) else 1)


if __name__ == "__main__":
    main()
