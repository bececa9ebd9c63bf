#!/usr/bin/env python3
"""Switches nginx from Nacos to muster and back, as the guide says, with Java's clients 1.x and 2.x and with Dubbo."""

import argparse
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
import dubbo
import programs
from nginx import Nginx
from programs import CACHE, PASSWORD, USER, Judge, Program
from sides import Registries
from testkit import eventually

KINDS = ["java1", "java2"]


def switch_and_go_back(sides: Registries, nginx: Nginx, stack: ExitStack) -> str:
    judge, applications = Judge(), []
    for port, (kind, command) in enumerate(programs.build(KINDS, sides.folder).items(), 1):
        application = Program(kind, command, nginx.address, judge, True, sides.folder / kind)
        stack.callback(application.kill)
        application.tell("register", "orders", port)
        application.tell("listen", "colour")
        applications.append(application)
    eventually("muster lists both", lambda: len(sides.muster.listed("orders")) == len(KINDS))
    for port, application in enumerate(applications, 1):
        application.tell("look", "orders")
        judge.need("orders", port)
    for side, verb, counts in ((sides.muster, "move", "0 at Nacos, 2 at muster"), (sides.nacos, "back", "2 at Nacos, 0 at muster")):
        nginx.lead_to(side.port)
        sides.migrate(verb, "--share", "100")
        eventually(counts, lambda counts=counts: counts in sides.run("migrate", "status").stdout, 120, 3)
        side.publish("colour", verb)
        eventually("both have the change", lambda verb=verb: all(it.values.get("colour") == verb for it in applications), 60)
    return judge.check()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=Path, help="the program")
    program = parser.parse_args().muster.resolve()
    folder = CACHE / "migration/nginx"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f"the logs are in {folder}", flush=True)
    with ExitStack() as stack:
        sides = Registries(program, "2.2.4", 3, folder, stack, None, ["sources.proxies=127.0.0.1"])
        sides.create_user(USER, PASSWORD)
        nginx = Nginx(sides, stack)
        sides.migrate("start", *sides.source())
        with ExitStack() as clients:
            print("ok  Java:", switch_and_go_back(sides, nginx, clients), flush=True)
        print("ok  Dubbo:", dubbo.play(sides, nginx))


if __name__ == "__main__":
    main()
