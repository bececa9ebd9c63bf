#!/usr/bin/env python3
"""The reference deployment: what `muster cluster init` writes, started without an edit.

As a program, it runs a command on the machine of the clients, with a login in its home folder and nginx in MUSTER_SERVER.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from urllib.parse import urlencode

from isolation import SCRATCH, contain
from log_pipe import LogPipe
from name_servers import DOMAIN, NameServers
from network import Machine, Network
from service import Service
from testkit import READY_PATH, WAIT_SECONDS, Answer, eventually, send

PORT = 8848
ADMIN = "nacos"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
PROXY_NAME = f"registry.{DOMAIN}"
# Debian's nginx writes into /var and /run, whatever the place of its configuration.
NGINX = """
mount -n -t tmpfs nginx /var/lib/nginx
mount -n -t tmpfs nginx /var/log/nginx
exec nginx -e stderr -g "daemon off; pid $PWD/nginx.pid;" -c "$PWD/nginx.conf"
"""


def answers(machine: Machine, path: str) -> bool:
    try:
        return send(PORT, "GET", path, ip=machine.ip).status == 200
    except OSError:
        return False


class Node(Service):
    def __init__(self, network: Network, machine: Machine, program: Path) -> None:
        self.name, self.pipe = f"{machine.name}.{DOMAIN}", LogPipe(network, machine)
        log = self.pipe.writing_end
        super().__init__(network, machine, [program, "server", "--config", "muster.toml"], stdout=log, stderr=log)

    def is_ready(self) -> bool:
        """Tells whether the node serves, and belongs to a majority."""
        assert self.is_running(), f"{self.name} has ended"
        return answers(self.machine, READY_PATH) and answers(self.machine, "/health/majority")


class Reference:
    """Three nodes, nginx, two name servers and a machine for clients. All end with the network's stack."""

    def __init__(self, network: Network, program: Path) -> None:
        self.network, self.program = network, program
        self.names = NameServers(network)
        self.nodes = [Node(network, self.add(f"node-{number}"), program) for number in (1, 2, 3)]
        self.nginx = Service(network, self.add("registry"), ["unshare", "--mount", "sh", "-ec", NGINX])
        self.clients = self.add("clients")
        # The folder that `init` has written.
        self.written = self.clients.folder / "written"
        # All nodes have this folder, like a network share.
        self.backups = network.folder / "backups"
        self.token = ""
        # For `muster` commands.
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.clients.folder), "MUSTER_SERVER": f"http://{PROXY_NAME}:{PORT}"}

    def add(self, name: str) -> Machine:
        """Adds a machine with a name in DOMAIN."""
        machine = self.network.add(name)
        self.names.publish(f"{name}.{DOMAIN}", machine)
        return machine

    def set_up(self) -> None:
        """Does what the guide tells an operator, up to the login."""
        self.write_files()
        self.restore()
        self.log_in_administrator()

    def write_files(self) -> None:
        """Runs `init`, and copies its files to the machines."""
        self.backups.mkdir()
        options = [f"--proxy={self.nginx.machine.ip},{PROXY_NAME}", f"--backup-dir={self.backups}", f"--out={self.written}"]
        self.muster("cluster", "init", *(node.name for node in self.nodes), *options)
        for node in self.nodes:
            shutil.copytree(self.written / node.machine.name, node.machine.folder, dirs_exist_ok=True)
        for name in ("nginx.conf", "ca.crt", "proxy.crt", "proxy.key"):
            shutil.copy(self.written / name, self.nginx.machine.folder)

    def log_in_administrator(self) -> None:
        # The leader creates the administrator after its start.
        eventually("all nodes know the administrator", lambda: all(self.log_in(node.machine).status == 200 for node in self.nodes), pause_s=1)
        self.token = json.loads(self.log_in(self.nginx.machine).text)["accessToken"]
        self.muster("login", ADMIN, typed=self.password())

    def log_in(self, machine: Machine) -> Answer:
        return send(PORT, "POST", "/nacos/v1/auth/login", FORM, urlencode({"username": ADMIN, "password": self.password()}), machine.ip)

    def request(self, machine: Machine, method: str, path: str, form: str | None = None) -> Answer:
        """Sends a request of the administrator to a node or to nginx. It comes from the router, so no cut stops it."""
        return send(PORT, method, path, FORM | {"Authorization": f"Bearer {self.token}"}, form, machine.ip)

    def restore(self) -> None:
        """Ends all faults, starts what does not run, and waits until all nodes and nginx serve."""
        self.network.heal()
        for service in (*self.names.servers, *(node.pipe.reader for node in self.nodes), *self.nodes, self.nginx):
            if service.is_running():
                service.resume()
            else:
                service.start()
        eventually("all nodes are ready", lambda: all(node.is_ready() for node in self.nodes), pause_s=0.2)
        eventually("nginx serves", lambda: not self.nginx.is_running() or answers(self.nginx.machine, READY_PATH))
        assert self.nginx.is_running(), "nginx has ended"

    def password(self) -> str:
        return (self.written / "admin-password").read_text().strip()

    def muster(self, *words: object, typed: str = "") -> str:
        """Runs a command on the machine of the clients, through nginx unless it has `--server`. Returns its output, or fails with it."""
        command = self.clients.inside(self.program, *words)
        done = subprocess.run(command, input=typed, env=self.environment, text=True, capture_output=True, timeout=WAIT_SECONDS, check=False)
        assert done.returncode == 0, f"muster {words} has ended with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def leader(self) -> Node:
        """Waits until exactly one running node takes itself for the leader, and returns it. No node may be paused."""
        leaders: list[Node] = []

        def has_one_leader() -> bool:
            running = [node for node in self.nodes if node.is_running()]
            leaders[:] = [node for node in running if "\nmuster_raft_is_leader 1\n" in self.request(node.machine, "GET", "/metrics").text]
            return len(leaders) == 1

        eventually("one leader", has_one_leader, pause_s=0.2)
        return leaders[0]

    def logs(self) -> str:
        """Returns the end of each machine's log."""
        return "".join(f"\n{machine.name}:\n{machine.log.read_text(errors='replace')[-3000:]}" for machine in self.network.machines)


@contextmanager
def reference(program: Path, folder: Path = SCRATCH / "reference") -> Iterator[Reference]:
    """Starts the deployment, after `contain()`. A new `folder` outside of SCRATCH keeps the data on disk, and the logs after the test."""
    folder.mkdir(parents=True)
    with ExitStack() as stack:
        deployment = Reference(Network(folder, stack), program)
        try:
            deployment.set_up()
            yield deployment
        except Exception:
            print(deployment.logs(), file=sys.stderr)
            raise


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="it finds the files of `init` in $HOME/written [default: a shell]")
    given = parser.parse_args()
    contain()
    with reference(given.muster) as deployment:
        deployment.names.give_host_name_to(deployment.clients)
        environment = os.environ | deployment.environment | {"PATH": f"{given.muster.parent}:{os.environ['PATH']}"}
        status = subprocess.run(deployment.clients.inside(*given.command or ["sh"]), env=environment, check=False).returncode
        if status:
            print(deployment.logs(), file=sys.stderr)
    sys.exit(status)


if __name__ == "__main__":
    main()
