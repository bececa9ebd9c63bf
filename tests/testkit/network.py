"""Machines as network namespaces. This process is their only router, and has no route to anywhere else."""

import json
import os
import subprocess
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from isolation import enter_new_network
from testkit import eventually, kill, start

Process = subprocess.Popen[bytes]
# The address of this process, for all machines.
ROUTER = "10.0.0.1"


@dataclass(frozen=True)
class Machine:
    name: str
    ip: str
    folder: Path
    # A process that keeps the namespace.
    pid: int

    @property
    def log(self) -> Path:
        return self.folder / "output.log"

    def inside(self, *command: object) -> list[str]:
        return ["nsenter", "--net", f"--target={self.pid}", *map(str, command)]


class Network:
    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self.stack = folder, stack
        self.machines: list[Machine] = []
        enter_new_network()
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        subprocess.run(["ip", "address", "add", f"{ROUTER}/32", "dev", "lo"], check=True)
        self.set_rules()

    def add(self, name: str) -> Machine:
        number = len(self.machines) + 1
        ip, device, folder = f"10.0.1.{number}", f"to{number}", self.folder / name
        folder.mkdir(parents=True)
        keeper = start(["unshare", "--net", "sleep", "infinity"], folder / "output.log")
        self.stack.callback(kill, keeper)
        eventually("the namespace exists", lambda: os.readlink(f"/proc/{keeper.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        machine = Machine(name, ip, folder, keeper.pid)
        self.machines.append(machine)
        here = [f"link add {device} type veth peer name eth0 netns {keeper.pid}", f"link set {device} up", f"route add {ip} dev {device} src {ROUTER}"]
        there = ["link set lo up", f"address add {ip}/32 dev eth0", "link set eth0 up", f"route add default via {ROUTER} dev eth0 onlink"]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(here), text=True, check=True)
        subprocess.run(machine.inside("ip", "-batch", "-"), input="\n".join(there), text=True, check=True)
        return machine

    def launch(self, machine: Machine, command: Sequence[object], **options: Any) -> Process:
        """Starts a program in the machine's folder. Its output is appended to `output.log` there."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(machine.folder)}
        options = {"stdin": subprocess.DEVNULL, "cwd": machine.folder, "env": environment, "process_group": 0} | options
        process = start(machine.inside(*command), machine.log, **options)
        self.stack.callback(kill, process)
        return process

    def set_rules(self, *rules: str) -> None:
        """Replaces the router's firewall."""
        lines = ["flush ruleset", "table ip router {", "counter lost {}", "chain forward {", "type filter hook forward priority 0;", *rules, "}", "}", ""]
        subprocess.run(["nft", "-f", "-"], input="\n".join(lines), text=True, check=True)

    def cut(self, machine: Machine, others: Sequence[Machine] = ()) -> None:
        """Drops all packets between a machine and some others, by default all others. Cuts add up, and the router still reaches both sides."""
        far = "{ " + ", ".join(other.ip for other in others) + " }" if others else "0.0.0.0/0"
        rules = [f"add rule ip router forward ip saddr {a} ip daddr {b} counter name lost drop\n" for a, b in ((machine.ip, far), (far, machine.ip))]
        subprocess.run(["nft", "-f", "-"], input="".join(rules), text=True, check=True)

    def heal(self) -> int:
        """Ends all cuts, and returns the number of packets that they have dropped."""
        listed = subprocess.run(["nft", "--json", "list", "counter", "ip", "router", "lost"], stdout=subprocess.PIPE, check=True)
        self.set_rules()
        return json.loads(listed.stdout)["nftables"][-1]["counter"]["packets"]
