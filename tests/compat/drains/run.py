#!/usr/bin/env python3
"""Real clients call a service all the time, while its instances are drained and stopped. No call may fail.

    run.py MUSTER [CLIENT ...]

This process serves the ports of the instances on loopback, and calls each instance in each list that a client has, five times a second.
Without a CLIENT it runs all, which needs a JDK, Maven, Go and Node.
"""

import argparse
import json
import shutil
import socket
import subprocess
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration")]
from programs import CACHE, Judge, Program, build
from sides import servers
from testkit import LONG_LEASE, Server, call, eventually, free_port, node_arguments

HERE, FOLDER = Path(__file__).resolve().parent, CACHE / "drains"
CLIENTS = ["node", "python1", "java1", "java2", "go", "python"]
SERVICE = "shop"
# These programs use their lists directly. The wait for caches would hide a drain that ends before one of them has the new list.
NO_CACHES = "drains.caller_cache_ms=0"
# The time for the calls that are under way when an instance becomes safe to stop.
FINISH_SECONDS = 0.5
# After a stop, the calls go on until every client has polled again.
WATCH_SECONDS = 11


class Instance:
    """A port that answers `ok` until it is stopped. It stays bound, so that a late call reaches no other program."""

    def __init__(self) -> None:
        self.listener, self.answer = socket.create_server(("127.0.0.1", 0)), b"ok"
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            with self.listener.accept()[0] as connection:
                connection.sendall(self.answer)

    def call(self) -> bool:
        with socket.create_connection(("127.0.0.1", self.port)) as connection:
            return connection.recv(10) == b"ok"


class Calls(Judge):
    def __init__(self) -> None:
        super().__init__()
        self.instances: dict[int, Instance] = {}
        self.count = 0

    def heard(self, program: str, words: list[str]) -> None:
        super().heard(program, words)
        for port in map(int, words[2:] if words[0] == "list" else []):
            self.count += 1
            if not self.instances[port].call():
                self.note(f"{program} has called the stopped instance {port}")


def commands(kinds: list[str]) -> dict[str, list[Any]]:
    others = [kind for kind in kinds if kind not in ("node", "python1")]
    if others:
        servers.install("java")
    found = build(others, FOLDER) if others else {}
    if "python" in kinds:
        found["python"] = ["env", "COMPAT_USER=", "COMPAT_PASSWORD=", *found["python"]]
    if "node" in kinds:
        servers.install("node")
        found["node"] = ["node", HERE / "app.js", CACHE / "node"]
    if "python1" in kinds:
        servers.install("python-1.0")
        # Two processes with one address, which the nodes cannot tell apart.
        found["python1"] = found["python1-again"] = [CACHE / "python-1.0/bin/python", HERE / "app.py"]
    return found


class Scenario:
    def __init__(self, muster: Path, kinds: list[str], stack: ExitStack) -> None:
        self.muster, self.calls, programs = muster, Calls(), commands(kinds)
        ports = [free_port() for _ in range(3)]
        self.addresses = [f"127.0.0.1:{port}" for port in ports]
        self.nodes = []
        for port, address in zip(ports, self.addresses, strict=True):
            self.nodes.append(Server([muster, *node_arguments(address, "data", [NO_CACHES], self.addresses)], port, FOLDER / str(port)))
            stack.callback(self.nodes[-1].kill)
        for node in self.nodes:
            node.wait()
        lasting = self.register()
        for name, command in programs.items():
            # The program for Go takes one server. The last node is never stopped.
            program = Program(name, command, self.addresses[-1] if name == "go" else ",".join(self.addresses), self.calls, False, FOLDER / name)
            stack.callback(program.kill)
            program.tell("look", SERVICE)
        eventually("all clients have a list", lambda: len(self.calls.latest) == len(programs))
        self.calls.need(SERVICE, lasting.port)

    def register(self) -> Instance:
        instance = Instance()
        self.calls.instances[instance.port] = instance
        query = urlencode({"serviceName": SERVICE, "ip": "127.0.0.1", "port": instance.port, "metadata": json.dumps(LONG_LEASE)})
        call(self.addresses[-1], f"/nacos/v1/ns/instance?{query}", "POST")
        return instance

    def in_use(self) -> str:
        """Returns the address of a new instance when all clients call it."""
        self.drained = self.register()
        eventually("all clients call the new instance", lambda: self.calls.all_agree(SERVICE, self.drained.port, True))
        self.begun = time.monotonic()
        return f"127.0.0.1:{self.drained.port}"

    def command(self, address: str, *flags: str) -> subprocess.Popen[str]:
        words = [str(self.muster), "instance", "drain", SERVICE, address, "--server", self.addresses[0], "--output", "json", *flags]
        with (FOLDER / "commands.log").open("a") as log:
            return subprocess.Popen(words, stdout=subprocess.PIPE, stderr=log, text=True)

    def stop_after(self, drain: subprocess.Popen[str]) -> str:
        said = drain.communicate()[0]
        seconds = time.monotonic() - self.begun
        assert drain.returncode == 0, said
        time.sleep(FINISH_SECONDS)
        self.drained.answer = b"stopped"
        time.sleep(WATCH_SECONDS)
        self.calls.check()
        verdict = json.loads(said)
        named = [it["message"] for it in verdict["unconfirmed"]]
        return f"safe after {seconds:.1f} s, {verdict.get('confirmed', verdict.get('subscribers'))} clients, named: {named}"

    def one_request_drains_an_address(self) -> str:
        url = f"http://{self.addresses[1]}/nacos/v3/admin/muster/drain?addresses={self.in_use()}"
        return self.stop_after(subprocess.Popen(["curl", "-sS", "--noproxy", "*", "--fail-with-body", "-X", "PUT", url], stdout=subprocess.PIPE, text=True))

    def a_drain_ends_across_the_restart_of_the_node_that_was_asked(self) -> str:
        address = self.in_use()
        # A node that does not answer keeps the drain from ending before the restart.
        self.nodes[1].kill()
        drain = self.command(address)
        time.sleep(3)
        self.nodes[1].start()
        self.nodes[1].wait()
        self.nodes[0].kill()
        self.begun = time.monotonic()
        self.nodes[0].start()
        return self.stop_after(drain)

    def a_node_that_is_down_can_be_ignored(self) -> str:
        address = self.in_use()
        self.nodes[1].kill()
        return self.stop_after(self.command(address, "--ignore-members"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("muster", type=Path, help="the program")
    parser.add_argument("clients", nargs="*", help=f"some of {', '.join(CLIENTS)}")
    given = parser.parse_args()
    if unknown := set(given.clients) - set(CLIENTS):
        parser.error(f"no client is called {unknown.pop()}")
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    print(f"the logs are in {FOLDER}", flush=True)
    with ExitStack() as stack:
        it = Scenario(given.muster.resolve(), given.clients or CLIENTS, stack)
        for step in (it.one_request_drains_an_address, it.a_drain_ends_across_the_restart_of_the_node_that_was_asked, it.a_node_that_is_down_can_be_ignored):
            print(f"ok  {step.__name__.replace('_', ' ')}: {step()}", flush=True)
        print(f"{it.calls.count} calls, none failed")


if __name__ == "__main__":
    main()
