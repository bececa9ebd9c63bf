"""The two sides: three nodes of muster, and three Nacos servers on MariaDB. Scenes use both through the same methods."""

import json
import shutil
import subprocess
import zipfile
from abc import ABC, abstractmethod
from collections.abc import Callable
from http.client import BadStatusLine
from pathlib import Path

from network import Machine, Network, Process
from sides import COMPAT, Side, servers
from testkit import READY_PATH, eventually, kill, send

CACHE = COMPAT / ".cache"
NACOS_VERSION = "2.2.4"
PORT, GRPC_PORT = 8848, 9848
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


class Cluster(ABC):
    def __init__(self, network: Network) -> None:
        self.network = network
        self.nodes = [network.add(f"node-{number}") for number in (1, 2, 3)]
        self.processes: dict[Machine, Process] = {}
        self.has_logins: bool | None = None
        self.token = ""

    @abstractmethod
    def command(self, node: Machine) -> list[object]: ...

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

    def start(self, *nodes: Machine) -> None:
        for node in nodes:
            self.processes[node] = self.network.launch(node, self.command(node))
        for node in nodes:
            until(f"{node.folder} has started", lambda node=node: self.processes[node].poll() is not None or self.has_started(node), STARTS_WITHIN_S)
            assert self.processes[node].poll() is None, f"the server in {node.folder} has ended"

    def kill(self, *nodes: Machine) -> None:
        for node in nodes:
            assert self.processes[node].poll() is None, f"the server in {node.folder} has ended by itself"
            self.processes[node].kill()
        for node in nodes:
            self.processes.pop(node).wait()

    def stop(self, node: Machine) -> None:
        self.processes[node].terminate()
        try:
            self.processes[node].wait(STOPS_WITHIN_S)
        except subprocess.TimeoutExpired:
            kill(self.processes[node])
        del self.processes[node]

    def erase(self) -> None:
        """Deletes all that the stopped cluster has stored."""
        for node in self.nodes:
            shutil.rmtree(node.folder / "data", ignore_errors=True)

    def wait_for_all(self) -> None:
        until("all nodes are in the cluster", lambda: all(map(self.is_in_cluster, self.nodes)), STARTS_WITHIN_S, pause_s=1)

    def prepare(self, has_logins: bool) -> None:
        """Starts the nodes that the last scene has left stopped, or a new cluster if access control has to change."""
        is_new = has_logins != self.has_logins
        if is_new:
            self.kill(*self.processes)
            self.erase()
            self.has_logins, self.token = has_logins, ""
        self.start(*(node for node in self.nodes if node not in self.processes))
        if is_new and has_logins:
            until("the administrator logs in", lambda: self.can_log_in(self.nodes[0], "nacos", servers.ADMIN_PASSWORD), pause_s=2)
            self.token = self.api(self.nodes[0]).log_in("nacos", servers.ADMIN_PASSWORD)
        self.wait_for_all()
        if is_new and has_logins:
            self.create_user(USER)
        elif has_logins:
            self.wait_for_permission(USER)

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
        super().__init__(network)
        self.program = program
        key = network.folder / "cluster.key"
        key.touch(mode=0o600)
        key.write_text(self.run("key", "new"))
        (network.folder / "password").write_text(servers.ADMIN_PASSWORD)

    def run(self, *words: str, password: str = "") -> str:
        environment = {"HOME": str(self.network.folder)}
        return subprocess.run([self.program, *words], input=password, env=environment, text=True, stdout=subprocess.PIPE, check=True).stdout

    def command(self, node: Machine) -> list[object]:
        members = ",".join(f"{number}@{member.ip}:{PORT}" for number, member in enumerate(self.nodes, 1))
        access = "access.first_admin_password_file=../password" if self.has_logins else "access.mode=open"
        own = [f"--id={self.nodes.index(node) + 1}", f"--listen={node.ip}:{PORT}", "--data-dir=data"]
        return [self.program, "server", *own, f"--members={members}", "--cluster-key=../cluster.key", f"--set={access}"]

    def has_started(self, node: Machine) -> bool:
        return send(PORT, "GET", "/health/live", ip=node.ip).status == 200

    def is_in_cluster(self, node: Machine) -> bool:
        return all(send(PORT, "GET", path, ip=node.ip).status == 200 for path in (READY_PATH, "/health/majority"))

    def metric(self, node: Machine, name: str) -> float:
        lines = send(PORT, "GET", "/metrics", {"Authorization": f"Bearer {self.token}"} if self.token else {}, ip=node.ip).text.splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name))

    def leader(self) -> Machine:
        return max(self.nodes, key=lambda node: self.metric(node, "muster_raft_is_leader"))

    def rotate_password(self, user: str, password: str) -> None:
        # Releases before 0.6.0 lack the flag.
        flag = ["--keep-logins"] if "--keep-logins" in self.run("user", "password", "--help") else []
        self.run("user", "password", user, *flag, f"--server={self.nodes[0].ip}:{PORT}", f"--token={self.token}", password=password)

    def held_instances(self) -> float:
        return max(self.metric(node, "muster_ephemeral_instances_held") for node in self.nodes)


class Nacos(Cluster):
    def __init__(self, network: Network) -> None:
        super().__init__(network)
        self.database = network.add("database")
        (self.database.folder / "data").mkdir()
        # Without accounts, it needs no system tables.
        options = ["--user=root", "--skip-grant-tables", "--skip-name-resolve", "--socket=socket"]
        network.launch(self.database, ["mariadbd", "--no-defaults", f"--datadir={self.database.folder}/data", *options])
        until("the database runs", lambda: "ready for connections" in (self.database.folder / "output.log").read_text())
        for node in self.nodes:
            (node.folder / "conf").mkdir()
            (node.folder / "conf/cluster.conf").write_text("".join(f"{member.ip}:{PORT}\n" for member in self.nodes))

    def command(self, node: Machine) -> list[object]:
        # Those of Nacos's distribution.
        parameters = "characterEncoding=utf8&connectTimeout=1000&socketTimeout=3000&autoReconnect=true&useSSL=false&serverTimezone=UTC"
        settings = [
            "nacos.standalone=false",
            f"nacos.inetutils.ip-address={node.ip}",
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
        return [COMPAT / "nacos/server.sh", NACOS_VERSION, PORT, ".", *JAVA_OPTIONS, *(f"-D{setting}" for setting in settings)]

    def start(self, *nodes: Machine) -> None:
        for node in nodes:
            (node.folder / "output.log").write_text("")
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
