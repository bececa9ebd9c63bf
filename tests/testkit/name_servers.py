"""Two name servers, which all machines of a network and the test itself ask."""

import signal
import socket
from collections.abc import Callable
from pathlib import Path

from isolation import mount
from network import Machine, Network
from service import Service
from testkit import eventually

DOMAIN = "muster.test"


class NameServer(Service):
    def __init__(self, network: Network, name: str, zone: Path) -> None:
        self.zone = zone
        # With a time to live of 0, and without another server to ask.
        options = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", f"--local=/{DOMAIN}/", f"--addn-hosts={zone}"]
        super().__init__(network, network.add(name), ["dnsmasq", *options])

    def start(self) -> None:
        """Also waits until the server answers, because nginx does not start without the names of the nodes."""
        self.read_zone_after(super().start)

    def reload(self) -> None:
        self.read_zone_after(lambda: self.signal(signal.SIGHUP))

    def read_zone_after(self, cause: Callable[[], None]) -> None:
        line = f"read {self.zone}"
        before = self.log().count(line)
        cause()
        eventually(f"{self.machine.name} has read the names", lambda: self.log().count(line) > before)


class NameServers:
    def __init__(self, network: Network) -> None:
        self.folder = network.folder
        self.addresses: dict[str, str] = {}
        self.zone = self.folder / "zone"
        self.zone.touch()
        # Resolvers ask them in this order.
        self.servers = [NameServer(network, f"dns-{number}", self.zone) for number in (1, 2)]
        self.replace("/etc/resolv.conf", "".join(f"nameserver {server.machine.ip}\n" for server in self.servers))
        self.replace("/etc/hosts", f"127.0.0.1 localhost {socket.gethostname()}\n")
        # The resolvers of systemd and nscd run outside of the network.
        # As with Red Hat's `myhostname`, the source after `dns` makes an outage look like "no such name".
        self.replace("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns files\n")
        if Path("/run/nscd").is_dir():
            mount("--types=tmpfs", "nscd", "/run/nscd")
        for server in self.servers:
            server.start()

    def give_host_name_to(self, machine: Machine) -> None:
        """Lets the name of this host, which all machines share, lead to one of them. Java takes that address for its own."""
        (self.folder / "hosts").write_text(f"127.0.0.1 localhost\n{machine.ip} {socket.gethostname()}\n")

    def replace(self, path: str, text: str) -> None:
        """Replaces a file of the system, only for this test."""
        own = self.folder / Path(path).name
        own.write_text(text)
        own.chmod(0o644)
        mount("--bind", own, path)

    def publish(self, name: str, machine: Machine) -> None:
        """Lets a name in DOMAIN lead to a machine, also if it has led to another one. No name server may be paused."""
        self.addresses[name] = machine.ip
        self.zone.write_text("".join(f"{ip} {name}\n" for name, ip in self.addresses.items()))
        for server in self.servers:
            if server.is_running():
                server.reload()
