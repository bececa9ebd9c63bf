#!/usr/bin/env python3
"""Plays ordinary mishaps with real Java clients on the reference deployment, and fails where one costs more than its limit.

docs/reference/bad-days.md describes the scenes and the method. It needs root, a JDK, Maven, Go, nft, dnsmasq, and nginx with its module `stream`.
"""

import argparse
import json
import multiprocessing
import os
import shutil
import subprocess
import sys
import time
import traceback
from contextlib import ExitStack
from http.client import HTTPException
from multiprocessing.queues import SimpleQueue
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration", "compat")]
import recovery
import report
import scenes
import surroundings
from clusters import CACHE, NACOS_VERSION, Muster, Nacos
from isolation import contain
from jvms import build
from network import Network
from recording import Recording
from scene import Scene, scenes_of
from sides import COMPAT
from stage import Site, Stage

# The first one mostly waits, but takes as long as all others together.
SCENES = scenes_of(surroundings, recovery, scenes)
PAGE = COMPAT.parents[1] / "docs/reference/bad-days.md"


def play(site: Site, scene: Scene, name: str) -> Recording:
    site.cluster.prepare(scene.has_logins)
    stage = Stage(site, name, scene.limits)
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


def times_starved(site: Site) -> int:
    return sum(service.log().count("gets too little CPU time") for service in site.cluster.services.values())


def run_lane(given: argparse.Namespace, folder: Path, waiting: SimpleQueue) -> None:
    """Plays scenes from the queue in a network of its own, and saves each recording beside `folder`."""
    contain()
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    with ExitStack() as stack:
        network = Network(folder, stack)
        site = Site(Nacos(network, given.members_by_name) if given.nacos else Muster(network, given.muster))
        for scene_name, name in iter(waiting.get, None):
            begun, starved = time.monotonic(), times_starved(site)
            try:
                recording = play(site, SCENES[scene_name], name)
            except (AssertionError, OSError, HTTPException, subprocess.SubprocessError):
                print(f"FAILED {name} could not be played in {folder}:\n{traceback.format_exc()}", flush=True)
                continue
            (folder.parent / f"{name}.json").write_text(json.dumps(vars(recording)))
            print(f"{time.strftime('%T')} {name}, {time.monotonic() - begun:.0f} s in {folder.name}\n{report.details(recording)}", end="", flush=True)
            if times_starved(site) > starved:
                print("    a node has had too little CPU time, so these figures may be too high; try fewer lanes", flush=True)


def play_all(given: argparse.Namespace, chosen: list[Scene], folder: Path) -> None:
    if given.nacos:
        subprocess.run([COMPAT / "install.sh", f"nacos-{NACOS_VERSION}"], check=True)
    build()
    if recovery.recovery in chosen:
        recovery.install()
    contain()
    folder.mkdir(parents=True, exist_ok=True)
    print(f"the logs are in {folder}", flush=True)
    processes = multiprocessing.get_context("fork")
    waiting = processes.SimpleQueue()
    plays = [(scene.name, name) for scene in chosen for name in scene.recording_names]
    for _, name in plays:
        (folder / f"{name}.json").unlink(missing_ok=True)
    count = min(given.lanes or (1 if given.nacos else 4), len(plays))
    for item in [*plays, *[None] * count]:
        waiting.put(item)
    lanes = [processes.Process(target=run_lane, args=(given, folder / f"lane-{number + 1}", waiting)) for number in range(count)]
    for lane in lanes:
        lane.start()
    for lane in lanes:
        lane.join()


def judge(given: argparse.Namespace, chosen: list[Scene], folder: Path) -> list[str]:
    """Prints the figures of the saved recordings, and returns the complaints."""
    results: report.Results = {}
    complaints = []
    for scene in chosen:
        files = [folder / f"{name}.json" for name in scene.recording_names]
        if not all(file.exists() for file in files):
            complaints.append(f"FAILED {scene.name}: not played")
            continue
        plays = [Recording.load(json.loads(file.read_text())) for file in files]
        results[scene.name] = {way: report.figures_of(plays, way) for way in scene.limits}
        if not given.nacos:
            complaints += report.complaints(scene, plays)
    if given.nacos:
        report.keep_of_nacos(results)
        results = {}
    print("Nacos / muster / limit", report.table(chosen, results), sep="\n")
    if given.write_manual:
        report.write_manual(PAGE, chosen, results)
    return complaints


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(), help="the program")
    parser.add_argument("scenes", nargs="*", help=f"by default all: {', '.join(SCENES)}")
    parser.add_argument("--lanes", type=int, help="how many scenes run side by side [default: 4, and 1 for Nacos]")
    parser.add_argument("--results", type=lambda text: Path(text).resolve(), default=CACHE / "bad-days", help="the folder for logs and recordings")
    parser.add_argument("--saved", action="store_true", help="play nothing, and judge the saved recordings")
    parser.add_argument("--write-manual", action="store_true", help=f"put the tables of all scenes into {PAGE.name}")
    parser.add_argument("--nacos", action="store_true", help=f"measure Nacos instead, and keep its figures in {report.KEPT.name}. It needs MariaDB")
    parser.add_argument("--members-by-name", action="store_true", help="let Nacos's members know each other by DNS, for the scenes about name servers")
    given = parser.parse_intermixed_args()
    if unknown := set(given.scenes) - set(SCENES):
        parser.error(f"no scene is called {unknown.pop()}")
    if given.write_manual and (given.scenes or given.nacos):
        parser.error("the manual needs all scenes of muster")
    chosen = [scene for name, scene in SCENES.items() if name in given.scenes or not given.scenes]
    if given.nacos:
        chosen = [scene for scene in chosen if scene is not recovery.recovery]
    folder = given.results / ("nacos" if given.nacos else "muster")
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if not given.saved:
        play_all(given, chosen, folder)
    complaints = judge(given, chosen, folder)
    print(*complaints, sep="\n")
    sys.exit(1 if complaints else 0)


if __name__ == "__main__":
    main()
