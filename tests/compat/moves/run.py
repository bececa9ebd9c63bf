#!/usr/bin/env python3
"""Real clients follow the majority when their node is cut off, and lose no registration when they move.

    run.py MUSTER [partition] [survivor] [race] [--rounds N]

It needs root for a network namespace, nft, a JDK, Maven, Go and Node.

A program is started as `PROGRAM SERVERS PORT`. It registers its port in the service `shop`, and listens to the configuration `color`.
It prints `value color CONTENT` for each change, and `error TEXT` for each call that fails. Eureka has no configurations, so its
program's color is green while it knows a service of that name. A program prints `done` after each command:

    start       only tells that the program runs
    call        makes a call five times a second from now on. Java and Node print their subscribed list as `list shop PORT...`
    burst       registers new services without a pause
    rest        ends that, and prints `value tried COUNT`
    clear       deregisters those services
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import quote

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration")]
from isolation import enter_new_network
from programs import CACHE, Judge, Program
from sides import COMPAT, servers
from testkit import Server, call, eventually, node_arguments, send

HERE, FOLDER = Path(__file__).resolve().parent, CACHE / "moves"
PORTS = [18848, 18858, 18868]
ADDRESSES = [f"127.0.0.1:{port}" for port in PORTS]
# All nodes have one IP address, so the rules of the firewall know the packets of the third node by its group.
THIRD_GROUP = 4003
# Longer than Eureka's lease of 90 s.
PARTITION_SECONDS = 120
SURVIVOR_SECONDS = 60
# The seconds within which each kind of program must follow the majority. Eureka's client calls only every 30 s.
FOLLOWS_WITHIN = {"java-2.4.3": 30, "java-1": 30, "go": 30, "node": 30, "python": 30, "eureka": 45}
# Python registers again by a timer of 30 s.
PYTHON_IS_LISTED_WITHIN = 60
LATECOMER = 999


def install() -> None:
    for name in ("java", "java2", "go2", "node", "python-3", "eureka-netflix-1.10"):
        servers.install(name)
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    for source, library in (("App.java", "java2/2.0.4"), ("EurekaApp.java", "eureka-netflix-1.10")):
        subprocess.run(["javac", "-proc:none", "-cp", CACHE / library / "lib/*", "-d", FOLDER, HERE / source], check=True)
    settings = {"GOPATH": str(CACHE / "go"), "GOFLAGS": "-mod=readonly -modcacherw", "GOTOOLCHAIN": "local"}
    subprocess.run(["go", "build", "-o", FOLDER / "go-app", "./moves"], cwd=COMPAT / "go2", env=os.environ | settings, check=True)


def command(kind: str) -> list[Any]:
    if kind == "go":
        return [FOLDER / "go-app"]
    if kind == "node":
        return ["env", f"NODE_PATH={CACHE}/node/node_modules", "node", HERE / "app.js"]
    if kind == "python":
        return [CACHE / "python-3/bin/python", HERE / "app.py"]
    java = ["java", *servers.JAVA_OPTIONS, "-Duser.home=.", "-Dcom.alibaba.nacos.client.naming.local.ip=127.0.0.1", "-cp"]
    if kind == "eureka":
        return [*java, f"{FOLDER}:{CACHE}/eureka-netflix-1.10/lib/*", "EurekaApp"]
    if kind == "java-1":
        return [*java, f"{FOLDER}:{CACHE}/java/lib/*", "App"]
    return [*java, f"{FOLDER}:{CACHE}/java2/{kind.removeprefix('java-')}/lib/*", "App"]


def firewall(*rules: str) -> None:
    """Replaces the rules of the namespace."""
    lines = ["flush ruleset", "table inet test {", "chain output {", "type filter hook output priority 0;", *rules, "}", "}", ""]
    subprocess.run(["nft", "-f", "-"], input="\n".join(lines), text=True, check=True)


def ask(node: int, path: str) -> Any:
    return json.loads(call(ADDRESSES[node], f"/nacos{path}"))


def listed(node: int) -> dict[int, bool]:
    """Returns the ports of the programs that a node lists, and whether each is healthy."""
    page = ask(node, "/v3/admin/ns/instance/list?serviceName=shop")
    return {host["port"]: host["healthy"] for host in page["data"]}


def publish(content: str) -> bool:
    return send(PORTS[0], "POST", f"/nacos/v1/cs/configs?dataId=color&group=G&content={content}").status == 200


def is_preferred(node: int) -> bool:
    return send(PORTS[node], "GET", "/health/majority").status == 200


def register(node: int, service: str, port: int) -> None:
    """Registers an instance that needs no beats for ten minutes."""
    lease = quote(json.dumps({"preserved.heart.beat.timeout": "600000", "preserved.ip.delete.timeout": "600000"}))
    assert send(PORTS[node], "POST", f"/nacos/v1/ns/instance?serviceName={service}&ip=127.0.0.1&port={port}&metadata={lease}").status == 200


class Scene:
    def __init__(self, muster: Path, name: str, stack: ExitStack) -> None:
        self.folder, self.stack, self.judge = FOLDER / name, stack, Judge()
        self.programs: dict[int, Program] = {}
        firewall()
        self.nodes = nodes = []
        for port, address in zip(PORTS, ADDRESSES, strict=True):
            group = ["setpriv", f"--regid={THIRD_GROUP}", "--clear-groups"] if port == PORTS[2] else []
            nodes.append(Server([*group, muster, *node_arguments(address, "data", members=ADDRESSES)], port, self.folder / str(port)))
            stack.callback(nodes[-1].kill)
        for node in nodes:
            node.wait()
        eventually("the configuration is published", lambda: publish("red"))

    def start(self, kind: str, addresses: list[str]) -> int:
        """Starts a program, and returns the port that it registers."""
        port = len(self.programs) + 1
        name = f"{kind}-{port}"
        program = Program(name, [*command(kind), ",".join(addresses), str(port)], "", self.judge, False, self.folder / name)
        self.stack.callback(program.kill)
        program.tell("start")
        self.programs[port] = program
        return port

    def start_at_third_node(self) -> tuple[dict[int, str], dict[int, str]]:
        """Starts two programs of each kind. Returns the ports and kinds of those that know all nodes, and of those that know only the third."""
        others = ", ".join(str(port + offset) for port in PORTS[:2] for offset in (0, 1000))
        firewall(f"tcp dport {{ {others} }} reject with tcp reset")
        free = {self.start(kind, ADDRESSES): kind for kind in FOLLOWS_WITHIN}
        bound = {self.start(kind, ADDRESSES[2:]): kind for kind in FOLLOWS_WITHIN}
        eventually("all have the configuration", lambda: all(it.values.get("color") == "red" for it in self.programs.values()))
        eventually("all have registered", lambda: len(listed(2)) == len(self.programs))
        firewall()
        eventually("all are listed", lambda: all(len(listed(node)) == len(self.programs) for node in range(3)))
        return free, bound

    def survivor(self) -> None:
        """The other nodes die. No call fails, every instance stays listed, and subscribers still get changes."""
        self.start_at_third_node()
        for program in self.programs.values():
            program.tell("call")
        # Only an idle client for Python is asked to move.
        self.start("python", ADDRESSES[2:])
        self.judge.faults.clear()
        for node in self.nodes[:2]:
            node.kill()
        deadline = time.monotonic() + SURVIVOR_SECONDS
        while time.monotonic() < deadline:
            assert (found := listed(2)) == dict.fromkeys(self.programs, True), found
            time.sleep(0.25)
        register(2, "shop", LATECOMER)
        self.judge.need("shop", LATECOMER)
        print(f"    {self.judge.check()}", flush=True)

    def partition(self) -> None:
        """The third node is cut off. The programs that know other nodes go there, and the other programs lose no call."""
        free, bound = self.start_at_third_node()
        for port in bound:
            self.programs[port].tell("call")
        self.judge.faults.clear()

        first, second, third = (port + 1001 for port in PORTS)
        firewall(f"tcp dport {third} drop", f"tcp sport {third} drop", f"meta skgid {THIRD_GROUP} tcp dport {{ {first}, {second} }} drop")
        began = time.monotonic()
        eventually("the majority takes a change", lambda: publish("green"))
        register(0, "green", LATECOMER)
        followed: dict[int, float] = {}
        absent: dict[int, list[float]] = defaultdict(list)
        while (seconds := time.monotonic() - began) < PARTITION_SECONDS:
            at_majority, at_minority = listed(0), listed(2)
            for port, program in self.programs.items():
                if program.values["color"] == "green":
                    followed.setdefault(port, seconds)
                if not (at_majority if port in free else at_minority).get(port):
                    absent[port].append(seconds)
            time.sleep(0.25)

        for port, program in self.programs.items():
            change = f"has the change after {followed[port]:.1f} s" if port in followed else "has stayed"
            gap = f"missing or unhealthy from {absent[port][0]:.1f} to {absent[port][-1]:.1f} s" if absent[port] else "always listed"
            print(f"    {program.name}: {change}, {gap}", flush=True)
        assert all(followed.get(port, PARTITION_SECONDS) <= FOLLOWS_WITHIN[kind] for port, kind in free.items()), "a client has not followed"
        assert not followed.keys() & bound.keys(), "the partition is not complete"
        assert all(at_majority.get(port) for port in free), f"in the end, the majority lists {at_majority}"
        python = next(port for port, kind in free.items() if kind == "python")
        assert max(absent.pop(python), default=0) <= PYTHON_IS_LISTED_WITHIN, "Python has registered too late"
        assert not any(absent.values()), "a living instance was missing"
        assert not self.judge.faults, self.judge.faults

        assert [is_preferred(node) for node in range(3)] == [True, True, False]
        firewall()
        eventually("load balancers use the third node again", lambda: is_preferred(2), pause_s=0.01)
        assert call(ADDRESSES[2], "/nacos/v1/cs/configs?dataId=color&group=G") == "green", "it has not caught up"

    def race(self, rounds: int) -> None:
        """The programs register while they are moved. Afterwards their new connections must have all registrations."""
        for kind in ("java-2.0.4", "java-2.4.3", "java-3", "go"):
            self.start(kind, ADDRESSES)
        moves, lost = 0, 0
        for _ in range(rounds):
            for program in self.programs.values():
                self.move_during_burst(program)
                moves += 1
            tried = sum(int(program.values["tried"]) + 1 for program in self.programs.values())
            deadline = time.monotonic() + 10
            while (found := sum(map(len, publishers().values()))) < tried and time.monotonic() < deadline:
                time.sleep(0.25)
            lost += tried - found
            for program in self.programs.values():
                program.tell("clear")
        print(f"    {moves} moves, {lost} registrations lost, {self.judge.faults.total()} calls failed {dict(self.judge.faults)}", flush=True)
        assert lost == 0

    def move_during_burst(self, program: Program) -> None:
        port = next(port for port, it in self.programs.items() if it is program)
        node, name = next(place for place, ports in publishers().items() if port in ports)
        program.tell("burst")
        call(ADDRESSES[node], f"/nacos/v2/core/loader/reloadClient?connectionId={name}")
        eventually(f"{program.name} has moved", lambda: name not in ask(node, "/v2/core/loader/current"), pause_s=0.02)
        program.tell("rest")


def publishers() -> dict[tuple[int, str], list[int]]:
    """Returns the port of each registration, by node and name of the connection."""
    found = {}
    for node in range(3):
        for name in ask(node, "/v2/core/loader/current"):
            published = ask(node, f"/v2/ns/client/publish/list?clientId={name}")["data"]
            found[node, name] = [it["registeredInstance"]["port"] for it in published]
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("muster", type=Path, help="the program")
    parser.add_argument("scenes", nargs="*", default=["partition", "survivor", "race"], help="partition, survivor or race")
    parser.add_argument("--rounds", type=int, default=10, help="how often each program of the scene race is moved")
    given = parser.parse_args()
    if unknown := set(given.scenes) - {"partition", "survivor", "race"}:
        parser.error(f"no scene is called {unknown.pop()}")
    install()
    print(f"the logs are in {FOLDER}", flush=True)
    enter_new_network()
    # The client for Python does not start without an address outside 127.0.0.0/8.
    subprocess.run(["ip", "address", "add", "198.18.0.1/32", "dev", "lo"], check=True)
    for name in given.scenes:
        with ExitStack() as stack:
            scene = Scene(given.muster.resolve(), name, stack)
            if name == "partition":
                scene.partition()
            elif name == "survivor":
                scene.survivor()
            else:
                scene.race(given.rounds)
            print(f"ok  {name}", flush=True)


if __name__ == "__main__":
    main()
