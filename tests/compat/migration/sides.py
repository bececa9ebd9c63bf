"""The two registries, and the address of the clients, which leads to one of them."""

import base64
import contextlib
import json
import socket
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

sys.path.append(str(Path(__file__).resolve().parent.parent / "compare"))
import servers
from testkit import (
    LONG_LEASE,
    Answer,
    Server,
    eventually,
    free_port,
    node_arguments,
    send,
)

COMPAT = servers.COMPAT
GRPC_OFFSET = 1000


class Side:
    """Nacos's HTTP API at one port."""

    def __init__(self, port: int, is_v3: bool = False, ip: str = "127.0.0.1") -> None:
        self.ip = ip
        self.port, self.is_v3, self.token = port, is_v3, ""

    def send(self, method: str, path: str, /, **form: Any) -> Answer:
        text = urlencode({name: json.dumps(value) if isinstance(value, dict | bool) else value for name, value in form.items()})
        headers = {"Content-Type": "application/x-www-form-urlencoded"} | ({"Authorization": f"Bearer {self.token}"} if self.token else {})
        if method in ("GET", "DELETE"):
            return send(self.port, method, f"/nacos{path}?{text}", headers, ip=self.ip)
        return send(self.port, method, f"/nacos{path}", headers, text, ip=self.ip)

    def call(self, method: str, path: str, /, **form: Any) -> str:
        answer = self.send(method, path, **form)
        assert answer.status == 200, (self.port, method, path, answer)
        return answer.text

    def log_in(self, user: str, password: str) -> str:
        path = "/v3/auth/user/login" if self.is_v3 else "/v1/auth/login"
        return json.loads(self.call("POST", path, username=user, password=password))["accessToken"]

    def instance(self, method: str, service: str, port: int, **more: Any) -> None:
        """Registers an instance with POST, edits it with PUT, or deregisters it with DELETE."""
        if method == "POST" and more.get("ephemeral", True):
            more["metadata"] = LONG_LEASE | more.get("metadata", {})
        path = "/v3/admin/ns/instance" if self.is_v3 and method == "PUT" else "/v1/ns/instance"
        self.call(method, path, serviceName=service, ip="127.0.0.1", port=port, **more)

    def listed(self, service: str, namespace: str = "public") -> dict[int, dict[str, Any]]:
        """Returns all instances of the default cluster by port, also the disabled ones."""
        group, _, name = service.rpartition("@@")
        names = {"namespaceId": namespace, "groupName": group or "DEFAULT_GROUP", "clusterName": "DEFAULT", "pageNo": 1, "pageSize": 999}
        if self.is_v3:
            answer = self.send("GET", "/v3/admin/ns/instance/list", serviceName=name, **names)
        else:
            answer = self.send("GET", "/v1/ns/catalog/instances", serviceName=f"{names['groupName']}@@{name}", **names)
        instances = json.loads(answer.text)["data" if self.is_v3 else "list"] if answer.status == 200 else []
        return {instance["port"]: instance for instance in instances}

    def publish(self, name: str, content: str, **more: Any) -> None:
        self.call("POST", "/v1/cs/configs", dataId=name, group="G", content=content, **more)

    def remove(self, name: str) -> None:
        if self.is_v3:
            self.call("DELETE", "/v3/admin/cs/config", dataId=name, groupName="G")
        else:
            self.call("DELETE", "/v1/cs/configs", dataId=name, group="G")

    def config(self, name: str) -> str | None:
        answer = self.send("GET", "/v1/cs/configs", dataId=name, group="G")
        return answer.text if answer.status == 200 else None


class Registries:
    """One Nacos server and a cluster of muster. Both enforce logins with the same key, except with Nacos 1.4.1, whose build has none."""

    def __init__(
        self, program: Path, version: str, nodes: int, folder: Path, stack: contextlib.ExitStack, starter: Path | None, more: Sequence[str] = ()
    ) -> None:
        """`more` has further settings of muster."""
        self.program, self.version, self.folder, self.has_logins = program, version, folder, version != "1.4.1"
        self.release = tuple(map(int, version.split(".")))
        if not starter:
            servers.install(f"nacos-{version}")
        port = free_port()
        command = [starter or COMPAT / "nacos/server.sh", version, str(port), folder / "nacos", *servers.JAVA_OPTIONS]
        settings = [f"enabled={json.dumps(self.has_logins)}", "admin.enabled=true", "caching.enabled=false"]
        command += [f"-Dnacos.core.auth.{setting}" for setting in settings] + ["-Dnacos.core.api.compatibility.admin.enabled=false"]
        self.server = Server(command, port, folder / "nacos", "/nacos/v1/ns/instance/list?serviceName=ready")
        stack.callback(self.server.kill)
        self.nacos, self.address = Side(port, version.startswith("3.")), f"127.0.0.1:{port}"
        self.server.wait()
        if self.has_logins:
            if self.release >= (2, 4):
                self.nacos.call("POST", "/v3/auth/user/admin" if self.nacos.is_v3 else "/v1/auth/users/admin", password=servers.ADMIN_PASSWORD)
            self.nacos.token = self.nacos.log_in("nacos", servers.ADMIN_PASSWORD)
        if self.release < (2,):
            eventually("Nacos knows its version", lambda: '"version"' in self.nacos.send("GET", "/v1/core/cluster/nodes").text)
        self.nodes = self.start_nodes(nodes, more, stack)
        # The last node never reads Nacos, unless it is alone.
        self.muster = Side(self.nodes[-1].port, is_v3=True)
        for node in self.nodes:
            node.wait()
        if self.has_logins:
            servers.create_admin(program, self.nodes[0].port, self.nodes[0].folder / "data/bootstrap-token")
            self.muster.token = self.muster.log_in("nacos", servers.ADMIN_PASSWORD)

    def start_nodes(self, count: int, more: Sequence[str], stack: contextlib.ExitStack) -> list[Server]:
        key = self.folder / "token.key"
        key.write_bytes(base64.b64encode(servers.TOKEN_KEY))
        ports, nodes = [free_port() for _ in range(count)], []
        members = [f"127.0.0.1:{port}" for port in ports]
        settings = ["naming.metadata_chars_max=4096", *more] + ["access.mode=enforced", f"access.token_secret_file={key}"] * self.has_logins
        for number, port in enumerate(ports, 1):
            command = [self.program, *node_arguments(f"127.0.0.1:{port}", "data", settings, members)]
            nodes.append(Server(command, port, self.folder / f"node-{number}"))
            stack.callback(nodes[-1].kill)
        return nodes

    def create_user(self, name: str, password: str) -> None:
        """Creates a user at Nacos who may use all services and configurations."""
        if self.has_logins:
            self.account("POST", "user", username=name, password=password)
            self.account("POST", "role", username=name, role="apps")
            self.account("POST", "permission", role="apps", resource="*:*:*", action="rw")

    def account(self, method: str, kind: str, **form: str) -> None:
        """Changes a user, a role or a permission at Nacos."""
        if method == "PUT" and self.release < (2,):
            # Nacos 1 changes a password only in the session of a login.
            session = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
            for verb, path, body in (("POST", "login", {"username": "nacos", "password": servers.ADMIN_PASSWORD}), ("PUT", f"users?accessToken={self.nacos.token}", form)):
                session.open(urllib.request.Request(f"http://{self.address}/nacos/v1/auth/{path}", urlencode(body).encode(), method=verb)).close()
            return
        self.nacos.call(method, f"/v3/auth/{kind}" if self.nacos.is_v3 else f"/v1/auth/{kind}s", **form)

    def run(self, *words: str, password: str = servers.ADMIN_PASSWORD) -> subprocess.CompletedProcess[str]:
        """Runs a command of muster. Its output is in `stdout`, also that about errors."""
        command = [self.program, *words, "--server", f"127.0.0.1:{self.muster.port}"] + ["--token", self.muster.token] * self.has_logins
        return subprocess.run(command, input=password, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def migrate(self, *words: str) -> str:
        done = self.run("migrate", *words)
        assert done.returncode == 0, (words, done.stdout)
        return done.stdout

    def source(self, address: str | None = None) -> list[str]:
        return ["--from", address or self.address] + ["--user", "nacos"] * self.has_logins

    def link(self) -> dict[str, Any]:
        """Returns the state of the link, or nothing while no node knows it."""
        answer = send(self.muster.port, "GET", "/nacos/v3/admin/muster/migration", self.bearer())
        return (json.loads(answer.text)["nacos"] or {}) if answer.status == 200 else {}

    def undecided(self) -> list[str]:
        """Returns the names of the differences that wait for a person."""
        return sorted(row["name"] for row in json.loads(self.migrate("status", "--output", "json"))["undecided"])

    def bearer(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.muster.token}"} if self.has_logins else {}

    def writes(self) -> float:
        """Returns the number of changes that all nodes have made for the link."""
        lines = [line for node in self.nodes for line in send(node.port, "GET", "/metrics", self.bearer()).text.splitlines()]
        return sum(float(line.split()[1]) for line in lines if line.startswith("muster_link_writes_total"))


class Front:
    """A load balancer. When it gets another target, it closes the connections for HTTP and keeps those for gRPC."""

    def __init__(self, target: int) -> None:
        self.port, self.target = free_port(), target
        self.address = f"127.0.0.1:{self.port}"
        self.open: dict[int, set[socket.socket]] = {0: set(), GRPC_OFFSET: set()}
        for offset in self.open:
            listener = socket.create_server(("127.0.0.1", self.port + offset))
            threading.Thread(target=self.accept, args=(listener, offset), daemon=True).start()

    def accept(self, listener: socket.socket, offset: int) -> None:
        while True:
            client, _ = listener.accept()
            try:
                server = socket.create_connection(("127.0.0.1", self.target + offset))
            except OSError:
                client.close()
                continue
            for one, other in ((client, server), (server, client)):
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.open[offset].add(one)
                threading.Thread(target=self.relay, args=(one, other, offset), daemon=True).start()

    def relay(self, one: socket.socket, other: socket.socket, offset: int) -> None:
        with contextlib.suppress(OSError):
            while data := one.recv(65536):
                other.sendall(data)
        with contextlib.suppress(OSError):
            other.shutdown(socket.SHUT_RDWR)
        self.open[offset].discard(one)

    def lead_to(self, target: int, closes_grpc: bool = False) -> None:
        self.target = target
        for connection in [*self.open[0], *(self.open[GRPC_OFFSET] if closes_grpc else ())]:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
