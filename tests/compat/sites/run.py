#!/usr/bin/env python3
"""Real clients at the site west fail over to the site east, return, and get its configurations.

    run.py MUSTER [--short]                              starts two single nodes on loopback
    run.py MUSTER --east A,B,C --west A,B,C [--short]    uses two new clusters without access control, and leaves out DNS

Each kind of client provides a service of its name at both sites, and a caller of each kind looks up all services at west.
This process serves the providers' ports on loopback, and calls each instance in each list that a caller gets.
It needs a JDK, Maven and Go.
"""

import argparse
import itertools
import json
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration")]
import dubbo
from programs import CACHE, Judge, Program, build
from sides import servers
from testkit import Server, eventually, free_port, node_arguments

FOLDER = CACHE / "sites"
STOPPED = "stopped"
# Two seconds of lookups, in which the Eureka client fetches twice.
STEADY_LISTS = 10


class Site:
    def __init__(self, muster: Path, name: str, addresses: str) -> None:
        self.muster, self.name, self.addresses = muster, name, addresses
        # Clients and commands take the nodes in turn.
        self.nodes = itertools.cycle(addresses.split(","))

    def run(self, *words: str) -> str:
        command = [str(self.muster), *words, "--server", next(self.nodes)]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, (self.name, words, done.stdout, done.stderr)
        return done.stdout

    def copies(self) -> int:
        return sum(site["instances"] for site in json.loads(self.run("site", "list", "--output", "json")))


class Endpoint:
    """The port of a provider. It answers with the name of its site, or with `STOPPED`."""

    def __init__(self) -> None:
        self.listener, self.answer = socket.create_server(("127.0.0.1", 0)), STOPPED
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            with self.listener.accept()[0] as connection:
                connection.sendall(self.answer.encode())

    def call(self) -> str:
        with socket.create_connection(("127.0.0.1", self.port)) as connection:
            return connection.recv(100).decode()


class Calls(Judge):
    """Calls the instances of each list. After the first `settle`, an empty list or an answer that is not allowed is a fault."""

    def __init__(self, endpoints: dict[tuple[str, int], Endpoint]) -> None:
        super().__init__()
        self.endpoints = endpoints
        self.allowed: set[str] = set()
        # By caller and service: who answers, since when, and the number of lists.
        self.answers: dict[tuple[str, str], set[str]] = {}
        self.changed_at: dict[tuple[str, str], float] = {}
        self.counts: Counter[tuple[str, str]] = Counter()

    def heard(self, program: str, words: list[str]) -> None:
        if words[0] == "error":
            if self.allowed:
                super().heard(program, words)
            return
        key = program, words[1]
        endpoints = [self.endpoints.get((words[1], int(port))) for port in words[2:]]
        answers = {endpoint.call() if endpoint else "an unknown port" for endpoint in endpoints}
        if self.allowed and not (answers and answers <= self.allowed):
            self.note(f"{program} gets {sorted(answers)} for {words[1]}")
        if answers != self.answers[key]:
            self.changed_at[key], self.answers[key] = time.monotonic(), answers
        self.counts[key] += 1
        self.lists += 1

    def settle(self, site: str) -> None:
        """Waits until all callers reach only this site, and checks that this lasts."""
        eventually(f"all callers reach only {site}", lambda: self.check() and all(it == {site} for it in self.answers.values()))
        self.allowed, before = {site}, self.counts.copy()
        eventually("the lookups go on", lambda: all(self.counts[key] >= before[key] + STEADY_LISTS for key in self.answers))
        self.check()

    def delays(self, begun: dict[str, float]) -> str:
        """Returns each caller's longest time from the moment in `begun` to the last change of that service."""
        callers = sorted({caller for caller, _ in self.answers})
        return ", ".join(f"{it} {max(self.changed_at[it, service] - at for service, at in begun.items()):.1f} s" for it in callers)


class Scenario:
    """Each step is named by what it proves, and can return figures."""

    def __init__(self, east: Site, west: Site, dns: str | None, is_short: bool, stack: ExitStack) -> None:
        self.east, self.west, self.dns, self.is_short, self.stack = east, west, dns, is_short, stack
        self.kinds = ["java2", "go", "eureka"] + ([] if is_short else ["java1", "java3"])
        servers.install("eureka-python")
        self.commands = build(["java1", "java2", "java3", "go"], FOLDER)
        self.commands |= {it: [CACHE / "eureka-python/bin/python", Path(__file__).resolve().with_name("app.py"), it] for it in ("eureka", "dns")}
        self.endpoints = {(site, kind): Endpoint() for site in (east, west) for kind in self.kinds}
        self.calls = Calls({(kind, it.port): it for (_, kind), it in self.endpoints.items()})
        self.providers: dict[tuple[Site, str], Program] = {}
        self.callers: dict[str, Program] = {}

    def start(self, name: str, kind: str, server: str) -> Program:
        program = Program(name, self.commands[kind], server, self.calls, False, FOLDER / name)
        self.stack.callback(program.kill)
        return program

    def provide(self, site: Site, generation: int) -> dict[str, float]:
        """Starts a provider of each kind, and returns when each has registered."""

        def register(kind: str) -> float:
            self.endpoints[site, kind].answer = site.name
            self.providers[site, kind] = self.start(f"{kind}-{site.name}-{generation}", kind, next(site.nodes))
            self.providers[site, kind].tell("register", kind, self.endpoints[site, kind].port)
            return time.monotonic()

        with ThreadPoolExecutor() as pool:
            return dict(zip(self.kinds, pool.map(register, self.kinds), strict=True))

    def callers_reach_their_own_site(self) -> None:
        self.callers = {kind: self.start(kind, kind, next(self.west.nodes)) for kind in self.kinds}
        if self.dns:
            self.callers["dns"] = self.start("dns", "dns", self.dns)
        for site in (self.west, self.east):
            self.provide(site, 1)
        for (kind, caller), service in itertools.product(self.callers.items(), self.kinds):
            self.calls.answers[kind, service] = set()
            caller.tell("look", service)
            # A listener also sees an empty list that lasts only between two lookups.
            if kind.startswith("java"):
                caller.tell("watch", service)
        self.calls.settle("west")

    def linking_the_sites_changes_no_list(self) -> None:
        self.west.run("site", "add", "east", "--from", self.east.addresses)
        self.east.run("site", "add", "west", "--from", self.west.addresses)
        eventually("both sites have all copies", lambda: min(self.west.copies(), self.east.copies()) >= len(self.kinds))
        self.calls.settle("west")

    def callers_fail_over_when_the_local_providers_stop(self) -> str:
        self.calls.allowed = {"west", STOPPED, "east"}
        stopped_at = {}
        for kind in self.kinds:
            provider, endpoint = self.providers[self.west, kind], self.endpoints[self.west, kind]
            stopped_at[kind], endpoint.answer = time.monotonic(), STOPPED
            # These have no connection whose end removes the instance.
            if kind in ("java1", "eureka"):
                provider.tell("deregister", kind, endpoint.port)
            provider.kill()
        self.calls.settle("east")
        return self.calls.delays(stopped_at)

    def a_copy_keeps_the_details_of_eureka_and_names_its_site(self) -> None:
        for (site, kind), endpoint in self.endpoints.items():
            found = json.loads(self.callers["eureka"].values[str(endpoint.port)])
            assert found.get("site") == ("east" if site is self.east else None), found
            # The id of a copy ends with its site, because both sites can use the same id.
            name = "eureka-east-1@east" if site is self.east else "eureka-west-1"
            details = {"id": name, "host": "localhost", "page": f"http://localhost:{endpoint.port}/about", "version": "7"}
            assert kind != "eureka" or details.items() <= found.items(), found

    def callers_return_when_the_local_providers_are_back(self) -> str:
        self.calls.allowed = {"west", "east"}
        registered_at = self.provide(self.west, 2)
        self.calls.settle("west")
        return self.calls.delays(registered_at)

    def java_callers(self) -> list[Program]:
        return [caller for kind, caller in self.callers.items() if kind.startswith("java")]

    def wait_for_content(self, content: str) -> float:
        return eventually(f"all listeners have {content}", lambda: all(it.values.get("shop") == content for it in self.java_callers()))

    def a_change_at_the_home_reaches_the_listeners(self) -> str:
        home = self.providers[self.east, "java2"]
        assert publishes(home, "first")
        self.west.run("site", "follow", "east", "*:*:config/*")
        for caller in self.java_callers():
            caller.tell("listen", "shop")
        self.wait_for_content("first")
        assert publishes(home, "second")
        return f"{self.wait_for_content('second'):.2f} s"

    def clients_cannot_publish_a_followed_configuration(self) -> None:
        for caller in self.java_callers():
            assert not publishes(caller, "refused"), caller.name
        self.wait_for_content("second")

    def dubbo_works_while_all_configurations_are_followed(self) -> None:
        servers.install("dubbo")
        with ExitStack() as stack:
            # The consumer finds the provider only by the mapping that the provider publishes.
            _, consumer = (dubbo.Application(role, 1, next(self.west.nodes), FOLDER, stack) for role in ("provider", "consumer"))
            eventually("the consumer reaches the provider", lambda: consumer.call().startswith("said"))

    def clients_can_publish_after_unfollow(self) -> None:
        self.west.run("site", "unfollow", "east")
        for caller in self.java_callers():
            assert publishes(caller, caller.name), caller.name
            self.wait_for_content(caller.name)

    def no_lookup_was_empty_and_no_site_has_a_problem(self) -> str:
        for site in (self.east, self.west):
            site.run("site", "status")
        return self.calls.check()

    def steps(self) -> list[Callable[[], str | None]]:
        return [
            self.callers_reach_their_own_site,
            self.linking_the_sites_changes_no_list,
            self.callers_fail_over_when_the_local_providers_stop,
            self.a_copy_keeps_the_details_of_eureka_and_names_its_site,
            self.callers_return_when_the_local_providers_are_back,
            self.a_change_at_the_home_reaches_the_listeners,
            self.clients_cannot_publish_a_followed_configuration,
            *([] if self.is_short else [self.dubbo_works_while_all_configurations_are_followed]),
            self.clients_can_publish_after_unfollow,
            self.no_lookup_was_empty_and_no_site_has_a_problem,
        ]


def publishes(program: Program, content: str) -> bool:
    program.tell("publish", "shop", content)
    return program.values.pop("published") == "true"


def start_node(muster: Path, name: str, settings: list[str], stack: ExitStack) -> str:
    port = free_port()
    node = Server([muster, *node_arguments(f"127.0.0.1:{port}", "data", settings)], port, FOLDER / name)
    stack.callback(node.kill)
    node.wait()
    return f"127.0.0.1:{port}"


def play(scenario: Scenario) -> None:
    for step in scenario.steps():
        begun, name = time.monotonic(), step.__name__.replace("_", " ")
        try:
            figures = step()
        except AssertionError:
            print(f"FAILED {name}; the last answers by caller and service: {scenario.calls.answers}", flush=True)
            raise
        print(f"ok {time.monotonic() - begun:3.0f} s  {name}" + (f": {figures}" if figures else ""), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("muster", type=Path, help="the program")
    for name in ("--east", "--west"):
        parser.add_argument(name, metavar="ADDRESSES", help="the nodes of a running cluster, separated by commas")
    parser.add_argument("--short", action="store_true", help="without Dubbo and the Java clients 1.x and 3.x")
    given = parser.parse_args()
    if bool(given.east) != bool(given.west):
        parser.error("--east and --west need each other")
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    print(f"the logs are in {FOLDER}", flush=True)
    muster = given.muster.resolve()
    with ExitStack() as stack:
        east = given.east or start_node(muster, "east", [], stack)
        dns = None if given.west else f"127.0.0.1:{free_port([0])}"
        west = given.west or start_node(muster, "west", [f"dns.listen={dns}"], stack)
        play(Scenario(Site(muster, "east", east), Site(muster, "west", west), dns, given.short, stack))


if __name__ == "__main__":
    main()
