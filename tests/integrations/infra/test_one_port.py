"""Nacos's clients for Java, Go and Python use one port of a TCP proxy while all nodes restart.

Each client registers an instance of the service `shared`, and prints the ports of each list that it is pushed.
"""

import re
import subprocess

from rig import HERE, INSTALLED, JAVA, Rig
from testkit import call

CLIENTS = {"java": 1, "go": 2, "python": 3}


class OnePort(Rig):
    def pushed(self, client: str) -> list[set[int]]:
        lines = re.findall(r"^ports (.*)\n", (self.folder / f"{client}.log").read_text(), re.MULTILINE)
        return [set(map(int, re.findall(r"\d+", line))) for line in lines]

    def clients(self, port: int, authority: str = "") -> None:
        java = [*JAVA, f"-Duser.home={self.folder}", "-Dnacos.server.grpc.port.offset=0"]
        if authority:
            settings = ["enable=true", "provider=JDK", f"trustCollectionChainPath=file:{authority}"]
            java += [f"-Dnacos.remote.client.rpc.tls.{setting}" for setting in settings]
        self.start("java", *java, "Client", f"serverAddr=127.0.0.1:{port}")
        self.start("go", HERE / ".cache/go-client", port, authority)
        self.start("python", INSTALLED / "python-3/bin/python", "-B", HERE / "clients/client.py", port, authority)

    def all_have(self, ports: set[int]) -> None:
        self.until({name: [ports] for name in CLIENTS}, lambda: {name: self.pushed(name)[-1:] for name in CLIENTS})

    def test_no_instance_is_lost_during_a_rolling_restart_behind_a_proxy(self) -> None:
        addresses = self.addresses()
        nodes = [self.member(index) for index in range(3)]
        proxy = self.proxy()
        self.until(addresses, lambda: call(f"127.0.0.1:{proxy}", "/nacos/serverlist").split())
        self.clients(proxy)
        ports = set(CLIENTS.values())
        self.all_have(ports)
        seen = {name: len(self.pushed(name)) for name in CLIENTS}

        for index, address in enumerate(addresses):
            nodes[index].terminate()
            self.assertEqual(nodes[index].wait(), 0)
            nodes[index] = self.member(index)
            self.ready(address)
            self.register("shared", "127.0.0.1", 10 + index)
            ports.add(10 + index)
            self.all_have(ports)
        for name, count in seen.items():
            for pushed in self.pushed(name)[count:]:
                self.assertLessEqual(set(CLIENTS.values()), pushed, name)

    def test_clients_use_tls_on_the_main_port(self) -> None:
        make = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=muster -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt"
        subprocess.run(make.split(), cwd=self.folder, check=True, capture_output=True)
        self.node("tls.certificate=tls.crt", "tls.key=tls.key", "tls.http_plaintext_too=true")
        self.ready()
        self.clients(self.port, str(self.folder / "tls.crt"))
        self.all_have(set(CLIENTS.values()))

    def test_the_java_client_finds_the_nodes_at_the_address_server(self) -> None:
        self.node()
        self.ready()
        self.start("java", *JAVA, f"-Duser.home={self.folder}", "Client", "endpoint=127.0.0.1", f"endpointPort={self.port}")
        self.until([{CLIENTS["java"]}], lambda: self.pushed("java")[-1:])
