"""The two sides: muster's reference deployment, and three Nacos servers on MariaDB. Scenes use both through the same methods."""

import json
import shutil
import signal
import socket
import subprocess
import zipfile
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from http.client import BadStatusLine
from pathlib import Path

from log_pipe import LogPipe
from name_servers import DOMAIN, NameServers
from network import Machine, Network
from proxy import PORT, usual_nginx
from reference import Reference
from service import Service
from sides import COMPAT, Side, servers
from testkit import eventually, send

CACHE = COMPAT / ".cache"
NACOS_VERSION = "2.2.4"
JAVA_OPTIONS = [*servers.JAVA_OPTIONS, "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-XX:-UsePerfData"]
USER, PASSWORD = "app", "app-password"
# As in Kubernetes.
STOPS_WITHIN_S = 30
STARTS_WITHIN_S = 600


def until(what: str, is_true: Callable[[], object], within_s: float = 120, pause_s: float = 0.5) -> None:
    """Waits for a condition. It is false while the server does not answer."""

    def holds() -> object:
        try:
            return is_true()
        except OSError:
            return False

    eventually(what, holds, within_s, pause_s)


def host_name(machine: Machine) -> str:
    return f"{machine.name}.{DOMAIN}"


class Cluster(ABC):
    def __init__(self, names: NameServers, nginx: Service, services: Sequence[Service], pipes: Sequence[LogPipe]) -> None:
        self.network, self.names, self.nginx = nginx.network, names, nginx
        self.nodes = [service.machine for service in services]
        self.services, self.pipes = dict(zip(self.nodes, services, strict=True)), dict(zip(self.nodes, pipes, strict=True))
        self.has_logins = True
        self.token = ""

    @abstractmethod
    def set_up(self) -> None:
        """Starts the nodes, which have no data, and logs the administrator in."""

    @abstractmethod
    def has_started(self, node: Machine) -> bool:
        """Tells whether the server answers HTTP, with whatever status."""

    @abstractmethod
    def is_in_cluster(self, node: Machine) -> bool:
        """Tells whether the node serves and knows that the others run."""

    @abstractmethod
    def leader(self) -> Machine:
        """Returns the node whose loss costs most."""

    @abstractmethod
    def rotate_password(self, user: str, password: str) -> None: ...

    def api(self, node: Machine) -> Side:
        """Returns a node's HTTP API, for the administrator."""
        side = Side(PORT, ip=node.ip)
        side.token = self.token
        return side

    def running(self) -> list[Machine]:
        return [node for node in self.nodes if self.services[node].is_running()]

    def start(self, *nodes: Machine) -> None:
        for node in nodes:
            self.services[node].start()
        for node in nodes:
            until(f"{node.folder} has started", lambda node=node: node not in self.running() or self.has_started(node), STARTS_WITHIN_S)
            assert node in self.running(), f"the server in {node.folder} has ended"

    def kill(self, *nodes: Machine) -> None:
        """Kills the nodes in the same moment. Otherwise a client of the first one could move to the last one."""
        for node in nodes:
            self.services[node].signal(signal.SIGKILL)
        for node in nodes:
            self.services[node].process.wait()

    def stop(self, *nodes: Machine) -> None:
        for node in nodes:
            self.services[node].signal(signal.SIGTERM)
        for node in nodes:
            try:
                self.services[node].process.wait(STOPS_WITHIN_S)
            except subprocess.TimeoutExpired:
                self.services[node].kill()

    def erase(self) -> None:
        """Deletes all that the stopped cluster has stored."""
        for node in self.nodes:
            shutil.rmtree(node.folder / "data", ignore_errors=True)

    def wait_for_all(self) -> None:
        until("all nodes are in the cluster", lambda: all(map(self.is_in_cluster, self.nodes)), STARTS_WITHIN_S, pause_s=1)

    def start_nginx(self) -> None:
        def listens() -> bool:
            socket.create_connection((self.nginx.machine.ip, PORT)).close()
            return True

        self.nginx.start()
        until("nginx listens", lambda: not self.nginx.is_running() or listens(), pause_s=0.05)
        assert self.nginx.is_running(), "nginx has not started"

    def prepare(self, has_logins: bool) -> None:
        """Starts a new cluster, so that a scene does not depend on the scenes before."""
        self.kill(*self.running())
        if self.nginx.is_running():
            self.nginx.kill()
        for service in (*self.names.servers, *(pipe.reader for pipe in self.pipes.values())):
            service.resume()
        self.erase()
        self.has_logins, self.token = has_logins, ""
        self.set_up()
        self.wait_for_all()
        if has_logins:
            self.create_user(USER)

    def can_log_in(self, node: Machine, user: str, password: str) -> bool:
        try:
            return Side(PORT, ip=node.ip).send("POST", "/v1/auth/login", username=user, password=password).status == 200
        except BadStatusLine:
            # Nacos 2.2.4 refuses a wrong password with the status 0.
            return False

    def create_user(self, user: str) -> None:
        """Creates a user for applications, and waits until all nodes know its permission."""
        api = self.api(self.nodes[0])
        api.call("POST", "/v1/auth/users", username=user, password=PASSWORD)
        api.call("POST", "/v1/auth/roles", username=user, role=f"{user}-role")
        api.call("POST", "/v1/auth/permissions", role=f"{user}-role", resource="*:*:*", action="rw")
        self.wait_for_permission(user)

    def wait_for_permission(self, user: str) -> None:
        """Nacos reads its accounts every 15 s. A server that has just started refuses applications until it has read them."""
        for node in self.nodes:
            until(f"{user} logs in", lambda node=node: self.can_log_in(node, user, PASSWORD), pause_s=2)
            own = Side(PORT, ip=node.ip)
            own.token = own.log_in(user, PASSWORD)
            until(f"{user} may read", lambda own=own: own.send("GET", "/v1/cs/configs", dataId="none", group="G").status == 404, pause_s=2)


class Muster(Cluster):
    def __init__(self, network: Network, program: Path) -> None:
        self.deployment = deployment = Reference(network, program)
        super().__init__(deployment.names, deployment.nginx, deployment.nodes, [node.pipe for node in deployment.nodes])
        self.command = deployment.nodes[0].command
        deployment.write_files()

    def set_up(self) -> None:
        for service in self.services.values():
            service.command = self.command if self.has_logins else [*self.command, "--set=access.mode=open"]
        self.deployment.restore()
        if self.has_logins:
            self.deployment.log_in_administrator()
            self.token = self.deployment.token

    def erase(self) -> None:
        super().erase()
        shutil.rmtree(self.deployment.backups)
        self.deployment.backups.mkdir()

    def has_started(self, node: Machine) -> bool:
        return send(PORT, "GET", "/health/live", ip=node.ip).status == 200

    def is_in_cluster(self, node: Machine) -> bool:
        return self.services[node].is_ready()

    def metric(self, node: Machine, name: str) -> float:
        lines = send(PORT, "GET", "/metrics", {"Authorization": f"Bearer {self.token}"} if self.token else {}, ip=node.ip).text.splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name))

    def leader(self) -> Machine:
        return max(self.nodes, key=lambda node: self.metric(node, "muster_raft_is_leader"))

    def rotate_password(self, user: str, password: str) -> None:
        self.deployment.muster("user", "password", user, "--keep-logins", typed=password)

    def doctor(self) -> subprocess.Popen[str]:
        """Starts `muster doctor` on the operator's machine, with the names of all nodes."""
        deployment = self.deployment
        command = deployment.clients.inside(deployment.program, "doctor", f"--server={','.join(node.name for node in deployment.nodes)}")
        environment = deployment.environment | ({"MUSTER_TOKEN": self.token} if self.token else {})
        return subprocess.Popen(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def held_instances(self) -> float:
        return max(self.metric(node, "muster_ephemeral_instances_held") for node in self.nodes)


class Nacos(Cluster):
    def __init__(self, network: Network, by_name: bool) -> None:
        """With `by_name`, the members know each other by DNS."""
        names, nodes = NameServers(network), [network.add(f"node-{number}") for number in (1, 2, 3)]
        pipes = [LogPipe(network, node) for node in nodes]
        services = [Service(network, node, [], stdout=pipe.writing_end, stderr=pipe.writing_end) for node, pipe in zip(nodes, pipes, strict=True)]
        super().__init__(names, usual_nginx(network, network.add("registry"), nodes), services, pipes)
        self.hosts = {node: host_name(node) if by_name else node.ip for node in nodes}
        self.database = network.add("database")
        (self.database.folder / "data").mkdir()
        # Without accounts, it needs no system tables.
        options = ["--user=root", "--skip-grant-tables", "--skip-name-resolve", "--socket=socket"]
        network.launch(self.database, ["mariadbd", "--no-defaults", f"--datadir={self.database.folder}/data", *options])
        until("the database runs", lambda: "ready for connections" in (self.database.folder / "output.log").read_text())
        for node in self.nodes:
            names.publish(host_name(node), node)
            (node.folder / "conf").mkdir()
            (node.folder / "conf/cluster.conf").write_text("".join(f"{host}:{PORT}\n" for host in self.hosts.values()))

    def set_up(self) -> None:
        self.start(*self.nodes)
        self.start_nginx()
        if self.has_logins:
            until("the administrator logs in", lambda: self.can_log_in(self.nodes[0], "nacos", servers.ADMIN_PASSWORD), pause_s=2)
            self.token = self.api(self.nodes[0]).log_in("nacos", servers.ADMIN_PASSWORD)

    def command(self, node: Machine) -> list[object]:
        # Those of Nacos's distribution.
        parameters = "characterEncoding=utf8&connectTimeout=1000&socketTimeout=3000&autoReconnect=true&useSSL=false&serverTimezone=UTC"
        settings = [
            "nacos.standalone=false",
            f"nacos.inetutils.ip-address={self.hosts[node]}",
            "spring.sql.init.platform=mysql",
            "spring.datasource.platform=mysql",
            "db.num=1",
            f"db.url.0=jdbc:mysql://{self.database.ip}:3306/nacos?{parameters}",
            "db.user.0=nacos",
            "db.password.0=nacos",
            "db.pool.config.connectionTimeout=30000",
            f"nacos.core.auth.enabled={json.dumps(self.has_logins)}",
            "nacos.core.auth.caching.enabled=true",
        ]
        asks_dns = ["env", "NACOS_ASKS_DNS=1"] if self.hosts[node] != node.ip else []
        return [*asks_dns, COMPAT / "nacos/server.sh", NACOS_VERSION, PORT, ".", *JAVA_OPTIONS, *(f"-D{setting}" for setting in settings)]

    def start(self, *nodes: Machine) -> None:
        for node in nodes:
            (node.folder / "output.log").write_text("")
            self.services[node].command = self.command(node)
        super().start(*nodes)

    def has_started(self, node: Machine) -> bool:
        return "started successfully in cluster mode" in (node.folder / "output.log").read_text()

    def is_in_cluster(self, node: Machine) -> bool:
        members = self.api(node).send("GET", "/v1/core/cluster/nodes")
        is_known = members.status == 200 and [member["state"] for member in json.loads(members.text)["data"]] == ["UP"] * 3
        return is_known and self.api(node).send("GET", "/v1/ns/instance/list", serviceName="none").status == 200

    def erase(self) -> None:
        super().erase()
        with zipfile.ZipFile(CACHE / f"nacos-{NACOS_VERSION}/lib/nacos-config-{NACOS_VERSION}.jar") as jar:
            statements = b"DROP DATABASE IF EXISTS nacos; CREATE DATABASE nacos; USE nacos;\n" + jar.read("META-INF/nacos-db.sql")
        subprocess.run(["mariadb", "--no-defaults", f"--host={self.database.ip}", "--default-character-set=utf8mb4"], input=statements, check=True)

    def leader(self) -> Machine:
        # Neither ephemeral instances nor configurations on a database have a leader.
        return self.nodes[0]

    def rotate_password(self, user: str, password: str) -> None:
        self.api(self.nodes[0]).call("PUT", "/v1/auth/users", username=user, newPassword=password)
