"""Replaces all providers of an application under steady calls, with the recipe of docs/kubernetes.md.

The test does what the kubelet and a Deployment do. One node follows the pods and the other does not, and each has a caller.
"""

import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from control_plane import KubernetesCase
from testkit import call, eventually

HERE = Path(__file__).resolve().parent
CACHE = HERE.parent / "compat/.cache"
JAVA = ["java", "-Xmx128m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home=.", "-Djdk.net.hosts.file=hosts"]
REPLICAS = 2
# minReadySeconds, and the sleep in preStop.
RECIPE_SECONDS = 40
# Longer than the 35 s for which Spring keeps a list. Otherwise the caller without the pods can miss the cold providers by chance.
WARM_UP_SECONDS = 40
STARTS_WITHIN_SECONDS = 600


def answer(port: int) -> str:
    try:
        return call(f"127.0.0.1:{port}", "/who")
    except OSError:
        return "failed"


class Deployment(KubernetesCase):
    def compile(self, source: str, libraries: str) -> str:
        """Returns the class path."""
        (self.folder / "hosts").write_text(f"127.0.0.1 localhost\n10.244.0.1 {subprocess.getoutput('hostname')}\n")
        subprocess.run(["javac", "-proc:none", "-cp", libraries, "-d", self.folder, HERE / source], check=True)
        return f"{self.folder}:{libraries}"

    def replace_all(self, service: str, provider: Callable[[str, str, int], list[str]], caller: Callable[[str, int], list[str]]) -> None:
        """`provider` and `caller` return the arguments of Java. Both get a node and a port, and the provider also its address."""
        on, off = self.start_cluster("on", "off")
        ports = {on: self.port + 1, off: self.port + 2}
        answers: dict[str, Counter[str]] = {on: Counter(), off: Counter()}

        def start(version: int, warm_up_seconds: int) -> dict[str, subprocess.Popen[bytes]]:
            pods = {f"v{version}-{number}": f"10.244.{version}.{number + 1}" for number in range(REPLICAS)}
            processes = {}
            for number, (name, ip) in enumerate(pods.items()):
                self.create_pod(name, ip)
                self.environment["DUBBO_IP_TO_REGISTRY"] = ip
                processes[name] = self.start(name, *JAVA, f"-Dpod={name}", *provider(on, ip, 8000 + 10 * version + number))
            del self.environment["DUBBO_IP_TO_REGISTRY"]
            eventually("the providers register", lambda: set(pods.values()) <= set(self.listed(off, service)), STARTS_WITHIN_SECONDS, 1)
            time.sleep(warm_up_seconds)
            for name in pods:
                (self.folder / f"{name}.ready").touch()
                self.set_ready(name)
            return processes

        for node, port in ports.items():
            self.start(f"caller-{port}", *JAVA, *caller(node, port))
        old, ends = start(1, 0), threading.Event()
        for port in ports.values():
            eventually("calls succeed", lambda port=port: all(answer(port) in old for _ in range(10)), STARTS_WITHIN_SECONDS, 1)

        def keep_calling(node: str) -> None:
            while not ends.wait(0.1):
                answers[node][answer(ports[node])] += 1

        self.addCleanup(ends.set)
        threads = [threading.Thread(target=keep_calling, args=[node]) for node in ports]
        for thread in threads:
            thread.start()
        new = start(2, WARM_UP_SECONDS)
        time.sleep(RECIPE_SECONDS)
        for name in old:
            self.delete_pod(name, 70)
        time.sleep(RECIPE_SECONDS)
        for process in old.values():
            process.terminate()
        for name, process in old.items():
            process.wait(120)
            self.delete_pod(name, 0)
        time.sleep(5)
        ends.set()
        for thread in threads:
            thread.join()
        for mode, node in (("on", on), ("off", off)):
            print(f"{mode}: {answers[node]['failed']} of {answers[node].total()} calls failed")
        self.assertEqual(set(+answers[on]), {*old, *new}, answers)
        self.assertGreater(answers[off]["failed"], 0)

    def test_spring_cloud(self) -> None:
        classes = self.compile("SpringApp.java", f"{CACHE}/spring/lib/*")
        nacos, route = "--spring.cloud.nacos", "--spring.cloud.gateway.server.webflux.routes[0]"

        def settings(name: str, node: str, port: int) -> list[str]:
            return [f"--spring.application.name={name}", f"--server.port={port}", f"{nacos}.discovery.server-addr={node}"]

        def provider(node: str, ip: str, port: int) -> list[str]:
            return ["-cp", classes, "pods.SpringApp", *settings("orders", node, port), f"{nacos}.discovery.ip={ip}"]

        def gateway(node: str, port: int) -> list[str]:
            main = ["-cp", f"{CACHE}/spring/classes:{CACHE}/spring-gateway/lib/*", "compat.Gateway"]
            routes = [f"{route}.id=orders", f"{route}.uri=lb://orders", f"{route}.predicates[0]=Path=/**"]
            without_configurations = [f"{nacos}.config.enabled=false", f"{nacos}.config.import-check.enabled=false"]
            return [*main, *settings("gateway", node, port), *routes, *without_configurations]

        self.replace_all("orders", provider, gateway)

    def test_dubbo(self) -> None:
        main = ["-cp", self.compile("DubboApp.java", f"{CACHE}/dubbo/3.3/lib/*"), "pods.DubboApp"]
        self.replace_all(
            "provider",
            lambda node, _, port: [*main, "provider", f"nacos://{node}", str(port)],
            lambda node, port: [*main, "consumer", f"nacos://{node}", str(port)],
        )
