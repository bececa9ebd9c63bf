"""Measures how long it takes to link a large Nacos, and what an idle link costs."""

import contextlib
import time
from typing import Any

from programs import PASSWORD, USER, Judge, Program
from sides import Registries
from testkit import eventually

SERVICES, BATCH = 2_000, 10
IDLE_S = 60


def idle_percents(sides: Registries) -> list[float]:
    """Returns the part of a core that Nacos uses, and that of each node."""
    processes = [sides.server, *sides.nodes]
    before = [process.cpu_s() for process in processes]
    time.sleep(IDLE_S)
    return [round((process.cpu_s() - cpu_s) / IDLE_S * 100, 1) for process, cpu_s in zip(processes, before, strict=True)]


def measure(sides: Registries, commands: dict[str, list[Any]], stack: contextlib.ExitStack) -> None:
    sides.create_user(USER, PASSWORD)
    program = Program("many", commands["java2"], sides.address, Judge(), sides.has_logins, sides.folder / "many")
    stack.callback(program.kill)
    for number in range(SERVICES):
        program.tell("register", f"service-{number}", *range(200, 200 + BATCH))
    eventually("Nacos lists all", lambda: sides.nacos.listed(f"service-{SERVICES - 1}"))
    without = idle_percents(sides)
    begun, cpu_s = time.monotonic(), [process.cpu_s() for process in (sides.server, sides.nodes[0])]
    sides.migrate("start", *sides.source())
    took_s = time.monotonic() - begun
    used = [round(process.cpu_s() - before, 1) for process, before in zip((sides.server, sides.nodes[0]), cpu_s, strict=True)]
    copies = sum(service["at_nacos"] for service in sides.link()["services"])
    assert copies == SERVICES * BATCH, copies
    print(f"linked {copies} instances in {SERVICES} services in {took_s:.1f} s; seconds of CPU at Nacos and muster: {used}", flush=True)
    # The first complete list has every service read once more.
    time.sleep(35)
    eventually("the link is idle", lambda: sides.link()["delay_ms"] < 100, 120)
    print(f"percent of a core at Nacos and at each node: {without} without the link, {idle_percents(sides)} with it")
