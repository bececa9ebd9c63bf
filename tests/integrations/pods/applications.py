"""Unchanged applications of Spring Cloud and Dubbo, and steady calls through them. No setting changes how they find or keep instances."""

import contextlib
import itertools
import socket
import subprocess
import threading
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from testkit import Case, call, eventually

HERE = Path(__file__).resolve().parent
CACHE = HERE.parents[1] / "compat/.cache"
JAVA = ["java", "-Xmx128m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home=.", "-Djdk.net.hosts.file=hosts"]
STARTS_WITHIN_SECONDS = 300
PORTS = itertools.count(7000)
# Applications that start together starve the nodes and each other, and Spring gives up if its registration takes 3 s.
STARTING = threading.Semaphore(2)

# Returns the arguments of Java for the nodes of the registry, and the application's own address and port.
Arguments = Callable[[Sequence[str], str, int], list[str]]


@dataclass(frozen=True)
class Stack:
    """A provider and its callers."""

    service: str
    # The files to compile, and the folder of their libraries.
    sources: list[str]
    libraries: str
    provider: Arguments
    callers: dict[str, Arguments]
    # minReadySeconds, and the sleep in preStop, of docs/guide/kubernetes.md.
    recipe_seconds: int


def with_nacos(name: str, main: list[str]) -> Arguments:
    def arguments(nodes: Sequence[str], ip: str, port: int) -> list[str]:
        discovery = [f"--spring.cloud.nacos.discovery.{it}" for it in (f"server-addr={','.join(nodes)}", f"ip={ip}")]
        return [*main, f"--spring.application.name={name}", f"--server.port={port}", *discovery]

    return arguments


def with_eureka(name: str, main: list[str]) -> Arguments:
    def arguments(nodes: Sequence[str], ip: str, port: int) -> list[str]:
        registry = "--eureka.client.service-url.defaultZone=" + ",".join(f"http://{node}/eureka/" for node in nodes)
        address = ["--eureka.instance.prefer-ip-address=true", f"--eureka.instance.ip-address={ip}"]
        return [*main, f"--spring.application.name={name}", f"--server.port={port}", registry, *address]

    return arguments


def with_dubbo(role: str) -> Arguments:
    def arguments(nodes: Sequence[str], _: str, port: int) -> list[str]:
        backups = "?backup=" + ",".join(nodes[1:]) if nodes[1:] else ""
        return ["-cp", f"provider:{CACHE}/dubbo/3.3/lib/*", "pods.DubboApp", role, f"nacos://{nodes[0]}{backups}", str(port)]

    return arguments


ROUTE = "--spring.cloud.gateway.server.webflux.routes[0]"
GATEWAY = [
    *("-cp", f"{CACHE}/spring/classes:{CACHE}/spring-gateway/lib/*", "compat.Gateway"),
    *(f"{ROUTE}.id=orders", f"{ROUTE}.uri=lb://orders", f"{ROUTE}.predicates[0]=Path=/**"),
    *("--spring.cloud.nacos.config.enabled=false", "--spring.cloud.nacos.config.import-check.enabled=false"),
]
WITH_NACOS = ["-cp", f"orders:{CACHE}/spring/lib/*"]
WITH_EUREKA = ["-cp", f"stock:{CACHE}/eureka-spring/lib/*"]

SPRING = Stack(
    service="orders",
    sources=["SpringApp.java", "SpringCaller.java"],
    libraries="spring/lib",
    provider=with_nacos("orders", [*WITH_NACOS, "pods.SpringApp"]),
    callers={
        "Spring Cloud Alibaba": with_nacos("shop", [*WITH_NACOS, "pods.SpringCaller", "--provider=orders"]),
        "Spring Cloud Gateway": with_nacos("gateway", GATEWAY),
    },
    recipe_seconds=40,
)
EUREKA = Stack(
    service="stock",
    sources=["SpringApp.java", "SpringCaller.java"],
    libraries="eureka-spring/lib",
    provider=with_eureka("stock", [*WITH_EUREKA, "pods.SpringApp"]),
    callers={"Spring with Eureka": with_eureka("store", [*WITH_EUREKA, "pods.SpringCaller", "--provider=stock"])},
    recipe_seconds=70,
)
DUBBO = Stack(
    service="provider",
    sources=["DubboApp.java"],
    libraries="dubbo/3.3/lib",
    provider=with_dubbo("provider"),
    callers={"Dubbo": with_dubbo("consumer")},
    recipe_seconds=40,
)


def compile_sources(case: Case, stack: Stack) -> None:
    """Writes the classes into a folder with the name of the service."""
    (case.folder / "hosts").write_text(f"127.0.0.1 localhost\n10.244.0.1 {socket.gethostname()}\n")
    sources = [HERE / source for source in stack.sources]
    subprocess.run(["javac", "-proc:none", "-cp", f"{CACHE}/{stack.libraries}/*", "-d", case.folder / stack.service, *sources], check=True)


def start_application(case: Case, name: str, command: list[str], address: tuple[str, int]) -> subprocess.Popen[bytes]:
    """Returns when the application listens."""

    def listens() -> bool:
        assert process.poll() is None, f"{name} has ended{case.logs()}"
        with socket.socket() as connection:
            return connection.connect_ex(address) == 0

    with STARTING:
        process = case.start(name, *command)
        eventually(f"{name} listens", listens, STARTS_WITHIN_SECONDS, 0.5)
    return process


class Provider:
    """The container of a pod. It fails its requests until it has warmed up, and then answers with its name."""

    def __init__(self, case: Case, stack: Stack, nodes: Sequence[str], name: str) -> None:
        self.case, self.stack, self.nodes = case, stack, nodes
        self.name = f"{stack.service}-{name}"
        self.port = next(PORTS)
        self.ip = f"10.244.1.{self.port % 250 + 1}"

    def start(self) -> None:
        arguments = self.stack.provider(self.nodes, self.ip, self.port)
        command = ["env", f"DUBBO_IP_TO_REGISTRY={self.ip}", *JAVA, f"-Dpod={self.name}", *arguments]
        self.process = start_application(self.case, self.name, command, (self.ip, self.port))

    def end_warm_up(self) -> None:
        (self.case.folder / f"{self.name}.ready").touch()

    def wait_until_registered(self, node: str) -> None:
        # A drain would take requests for the list for those of a client that polls, and wait longer.
        path = f"/nacos/v1/ns/instance?serviceName={self.stack.service}&ip={self.ip}&port={self.port}"

        def is_registered() -> bool:
            with contextlib.suppress(OSError):
                return bool(call(node, path))
            return False

        eventually(f"{self.name} is registered", is_registered, STARTS_WITHIN_SECONDS, 1)


class Caller:
    """An application that calls the providers, and the count of its answers."""

    def __init__(self, case: Case, stack: Stack, nodes: Sequence[str], name: str) -> None:
        self.name, self.port = name, next(PORTS)
        self.answers: Counter[str] = Counter()
        self.ends = threading.Event()
        self.calling = threading.Thread(target=self.keep_calling)
        command = [*JAVA, *stack.callers[name](nodes, "10.244.0.1", self.port)]
        start_application(case, f"caller-{self.port}", command, ("127.0.0.1", self.port))
        case.addCleanup(self.ends.set)

    def answer(self) -> str:
        try:
            return call(f"127.0.0.1:{self.port}", "/who")
        except OSError:
            return "failed"

    def wait_until_it_calls(self, providers: Sequence[Provider]) -> None:
        names = {provider.name for provider in providers}
        eventually(f"{self.name} calls {names}", lambda: names <= {self.answer() for _ in range(10)}, STARTS_WITHIN_SECONDS, 2)

    def keep_calling(self) -> None:
        while not self.ends.wait(0.1):
            self.answers[self.answer()] += 1

    def stop_calling(self, title: str) -> None:
        self.ends.set()
        self.calling.join()
        print(f"{self.name}, {title}: {self.answers['failed']} of {self.answers.total()} calls failed", flush=True)
