"""What a typical team has before its migration: three Nacos servers on MariaDB behind nginx, Spring applications, and a new muster.

Each server has Nacos's usual ports at its own address of loopback, so this needs a network namespace of its own.
"""

import contextlib
import signal
import socket
import subprocess
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from programs import CACHE, PASSWORD, USER
from sides import COMPAT, Side, servers
from testkit import READY_PATH, eventually, kill, node_arguments, send, start

VERSION = "2.2.4"
PORT = 8848
BALANCER = "127.0.0.1"
NACOS = ["127.0.0.11", "127.0.0.12", "127.0.0.13"]
MUSTER = ["127.0.0.21", "127.0.0.22", "127.0.0.23"]
APPLICATIONS = {"orders": 8081, "billing": 8082}
DEFAULT_KEY = "SecretKey" + "0123456789" * 6
JARS = f"{CACHE}/spring-shop/classes:{CACHE}/spring-shop/lib/*"
# The firewall tells the Nacos servers apart by their groups, because all of them call from 127.0.0.1.
GROUPS = dict(zip(NACOS, (60001, 60002, 60003), strict=True))
STARTED_WITHIN_S = 900


def answers(ip: str, port: int, path: str) -> bool:
    try:
        return send(port, "GET", path, ip=ip).status == 200
    except OSError:
        return False


def wait_for_login(side: Side, user: str, password: str) -> None:
    """Nacos reads its accounts every 15 s, and muster creates its administrator after its start."""
    eventually(f"{user} logs in", lambda: side.send("POST", "/v1/auth/login", username=user, password=password).status == 200, 120, 2)


def wait_for_access(ip: str) -> None:
    """Waits until a Nacos server knows the applications' user and role. With the administrator's token, every login would succeed."""
    application = Side(PORT, ip=ip)
    wait_for_login(application, USER, PASSWORD)
    application.token = application.log_in(USER, PASSWORD)
    eventually(f"{USER} may read", lambda: application.send("GET", "/v1/cs/configs", dataId="shop.properties", group="G").status == 200, 120, 2)


class Deployment:
    def __init__(self, program: Path, folder: Path, stack: contextlib.ExitStack) -> None:
        self.program, self.folder, self.stack = program, folder, stack
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.nacos = [Side(PORT, ip=ip) for ip in NACOS]
        self.muster = Side(PORT, is_v3=True, ip=MUSTER[-1])
        (folder / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
        self.java = ["java", *servers.JAVA_OPTIONS, "-Xmx160m", "-Duser.home=.", f"-Djdk.net.hosts.file={folder}/hosts"]

    def set_up(self) -> None:
        self.set_up_nacos()
        self.fill_nacos()
        self.start_applications()
        self.set_up_muster()

    def launch(self, name: str, command: list[Any], **options: Any) -> None:
        """Starts a program in the folder with its name. Its output is in `output.log` there."""
        home = self.folder / name
        home.mkdir(exist_ok=True)
        (home / "output.log").write_text("")
        self.processes[name] = start(command, home / "output.log", cwd=home, stdin=subprocess.DEVNULL, process_group=0, **options)
        self.stack.callback(kill, self.processes[name])

    def wait(self, name: str, is_ready: Callable[[], bool]) -> None:
        def has_started() -> bool:
            assert self.processes[name].poll() is None, f"{name} has ended; see {self.folder / name}"
            return is_ready()

        eventually(f"{name} has started", has_started, STARTED_WITHIN_S, 0.5)

    def kill(self, name: str) -> None:
        kill(self.processes[name])

    def sql(self, statements: str) -> str:
        command = ["mariadb", "--no-defaults", "--host=127.0.0.1", "--default-character-set=utf8mb4", "--skip-column-names"]
        given = f"CREATE DATABASE IF NOT EXISTS nacos; USE nacos; {statements}"
        return subprocess.run(command, input=given, text=True, stdout=subprocess.PIPE, check=True).stdout

    def start_database(self) -> None:
        data = self.folder / "database/data"
        data.mkdir(parents=True, exist_ok=True)
        # Without accounts, it needs no system tables.
        options = ["--user=root", "--skip-grant-tables", "--skip-name-resolve", "--bind-address=127.0.0.1", "--socket=socket"]
        self.launch("database", ["mariadbd", "--no-defaults", f"--datadir={data}", *options])
        self.wait("database", lambda: "ready for connections" in (self.folder / "database/output.log").read_text())

    def stop_database(self) -> None:
        self.processes["database"].terminate()
        self.processes["database"].wait()

    def set_up_nacos(self) -> None:
        self.start_database()
        with zipfile.ZipFile(CACHE / f"nacos-{VERSION}/lib/nacos-config-{VERSION}.jar") as jar:
            self.sql(jar.read("META-INF/nacos-db.sql").decode())
        self.set_members(*NACOS)
        self.start_nacos(*NACOS)

    def fill_nacos(self) -> None:
        first = self.nacos[0]
        wait_for_login(first, "nacos", servers.ADMIN_PASSWORD)
        token = first.log_in("nacos", servers.ADMIN_PASSWORD)
        for server in self.nacos:
            server.token = token
        first.call("POST", "/v1/auth/users", username=USER, password=PASSWORD)
        self.sql(f"INSERT INTO roles VALUES ('{USER}', 'apps'); INSERT INTO permissions VALUES ('apps', '*:*:*', 'rw');")
        first.publish("shop.properties", "colour=red")
        for ip in NACOS:
            wait_for_access(ip)
        self.lead_to(*NACOS)

    def set_members(self, *members: str) -> None:
        """Writes the cluster.conf of these Nacos servers. They read it again while they run."""
        for ip in members:
            (self.folder / ip / "conf").mkdir(parents=True, exist_ok=True)
            (self.folder / ip / "conf/cluster.conf").write_text("".join(f"{member}:{PORT}\n" for member in members))

    def start_nacos(self, *members: str) -> None:
        parameters = "characterEncoding=utf8&connectTimeout=1000&socketTimeout=3000&autoReconnect=true&useSSL=false&serverTimezone=UTC"
        settings = [
            "nacos.standalone=false",
            "spring.sql.init.platform=mysql",
            "spring.datasource.platform=mysql",
            "db.num=1",
            f"db.url.0=jdbc:mysql://127.0.0.1:3306/nacos?{parameters}",
            "db.user.0=nacos",
            "db.password.0=nacos",
            "db.pool.config.connectionTimeout=30000",
            "nacos.core.auth.enabled=true",
            "nacos.core.auth.caching.enabled=true",
            f"nacos.core.auth.plugin.nacos.token.secret.key={DEFAULT_KEY}",
        ]
        for ip in members:
            options = [f"-D{setting}" for setting in [*settings, f"nacos.inetutils.ip-address={ip}"]]
            self.launch(ip, [COMPAT / "nacos/server.sh", VERSION, PORT, ".", *servers.JAVA_OPTIONS, *options], group=GROUPS[ip])
        for ip in members:
            log = self.folder / ip / "output.log"
            self.wait(ip, lambda log=log: "started successfully in cluster mode" in log.read_text())

    def cut_off(self, ip: str) -> None:
        """Separates a Nacos server from the other two. Clients and muster still reach it."""
        others = [other for other in NACOS if other != ip]
        pairs = [(ip, other) for other in others] + [(other, ip) for other in others]
        rules = "".join(f"meta skgid {GROUPS[source]} ip daddr {target} drop\n" for source, target in pairs)
        table = f"table ip cut {{\nchain output {{\ntype filter hook output priority 0;\n{rules}}}\n}}\n"
        subprocess.run(["nft", "-f", "-"], input=table, text=True, check=True)

    def heal(self) -> None:
        subprocess.run(["nft", "delete", "table", "ip", "cut"], check=True)

    def lead_to(self, *targets: str) -> None:
        """Gives nginx these servers. Open gRPC connections stay."""
        http, grpc = ("".join(f"server {ip}:{port};" for ip in targets) for port in (PORT, PORT + 1000))
        folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.folder / "nginx.conf").write_text(f"""
            load_module /usr/lib/nginx/modules/ngx_stream_module.so;
            daemon off; user root; pid nginx.pid; error_log stderr notice; events {{}}
            http {{
                access_log off; {folders}
                upstream registry {{ {http} }}
                server {{
                    listen {BALANCER}:{PORT};
                    location / {{ proxy_pass http://registry; proxy_set_header Host $http_host; }}
                    location = /{targets[0]} {{ return 200; }}
                }}
            }}
            stream {{ upstream registry {{ {grpc} }} server {{ listen {BALANCER}:{PORT + 1000}; proxy_pass registry; }} }}
        """)
        if "nginx" in self.processes:
            self.reload_nginx()
        else:
            self.launch("nginx", ["nginx", "-e", "stderr", "-p", self.folder / "nginx", "-c", self.folder / "nginx.conf"])
        self.wait("nginx", lambda: answers(BALANCER, PORT, f"/{targets[0]}"))

    def reload_nginx(self) -> None:
        """Waits for the old worker, which goes on accepting connections for a moment after the new one has started."""
        log, stopped = self.folder / "nginx/output.log", "gracefully shutting down"
        reloads = log.read_text().count(stopped)
        self.processes["nginx"].send_signal(signal.SIGHUP)
        eventually("the old worker accepts no connections", lambda: log.read_text().count(stopped) > reloads)

    def start_applications(self) -> None:
        registry = [f"server-addr={BALANCER}:{PORT}", f"username={USER}", f"password={PASSWORD}", "discovery.ip=127.0.0.1"]
        settings = [f"--spring.cloud.nacos.{setting}" for setting in registry] + ["--spring.config.import=nacos:shop.properties?group=G"]
        for name, port in APPLICATIONS.items():
            self.launch(name, [*self.java, "-cp", JARS, "shop.Shop", f"--spring.application.name={name}", f"--server.port={port}", *settings])
        for name, port in APPLICATIONS.items():
            self.wait(name, lambda name=name, port=port: all(port in server.listed(name) for server in self.nacos))

    def set_up_muster(self) -> None:
        (self.folder / "nacos.key").write_text(DEFAULT_KEY + "\n")
        (self.folder / "password").write_text(servers.ADMIN_PASSWORD)
        self.start_muster()
        wait_for_login(self.muster, "nacos", servers.ADMIN_PASSWORD)
        self.muster.token = self.muster.log_in("nacos", servers.ADMIN_PASSWORD)

    def start_muster(self, *more: str) -> None:
        """Starts or restarts all nodes, with these further settings."""
        settings = ["access.mode=enforced", "access.first_admin_password_file=../password", *more]
        # Unoptimised nodes share the machine with six JVMs, and would keep electing leaders.
        settings += ["raft.heartbeat_ms=400", "raft.election_min_ms=1800", "raft.election_max_ms=2500"]
        members = [f"{ip}:{PORT}" for ip in MUSTER]
        for ip in MUSTER:
            if ip in self.processes:
                self.kill(ip)
            self.launch(ip, [self.program, *node_arguments(f"{ip}:{PORT}", "data", settings, members)])
        for ip in MUSTER:
            self.wait(ip, lambda ip=ip: answers(ip, PORT, READY_PATH))

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a command of muster. Its output is in `stdout`, also that about errors, and in the file commands.log."""
        command = [self.program, *words, "--server", f"{self.muster.ip}:{PORT}", "--token", self.muster.token]
        done = subprocess.run(command, input=servers.ADMIN_PASSWORD, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        with (self.folder / "commands.log").open("a") as log:
            print("$ muster", *words, f"\n{done.stdout}", file=log)
        return done
