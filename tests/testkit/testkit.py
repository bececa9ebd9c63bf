"""Starts nodes and other programs on loopback, waits for conditions, and sends requests. All suites in Python use it."""

import contextlib
import http.client
import os
import random
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

# Longer than anything takes on a busy machine.
WAIT_SECONDS = 120
# Nacos and muster derive other ports from their main port.
PORT_OFFSETS = (-1000, 0, 1000, 1001)
READY_PATH = "/health/ready"
# Metadata that lets an ephemeral instance stay for an hour without beats.
LONG_LEASE = {"preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000"}
# The hosts that a node may check, push to and call, and the environment variable that tells them to `muster dev`.
LOOPBACK = "127.0.0.0/8,::1,localhost"
CONFINED = {"MUSTER_EGRESS__ALLOWED": LOOPBACK}


class Answer(NamedTuple):
    status: int
    text: str


def send(port: int, method: str, path: str, headers: dict[str, str] | None = None, body: str | None = None, ip: str = "127.0.0.1") -> Answer:
    with contextlib.closing(http.client.HTTPConnection(ip, port, timeout=30)) as connection:
        connection.request(method, path, body.encode() if body else None, headers or {})
        response = connection.getresponse()
        return Answer(response.status, response.read().decode(errors="replace"))


def call(address: str, path: str, method: str = "GET") -> str:
    """Returns the body of the answer from `IP:PORT`. Raises OSError unless the status is 200."""
    ip, port = address.split(":")
    answer = send(int(port), method, path, ip=ip)
    if answer.status != 200:
        raise OSError(f"{method} {address}{path}: {answer}")
    return answer.text


def free_port(offsets: Sequence[int] = PORT_OFFSETS) -> int:
    """Returns a port to which each offset can be added, and the result is free."""
    while True:
        # Linux gives the ports from 32768 to outgoing connections, so one of those can be taken before a slow program listens on it.
        port = random.randrange(12_000, 30_000)
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            for offset in offsets:
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", port + offset))
            return port


def eventually(what: str, is_true: Callable[[], object], within_s: float = WAIT_SECONDS, pause_s: float = 0.05) -> float:
    """Waits until a condition holds, and returns the seconds that it took."""
    begun = time.monotonic()
    while not is_true():
        if time.monotonic() > begun + within_s:
            raise AssertionError(f"not within {within_s} s: {what}")
        time.sleep(pause_s)
    return time.monotonic() - begun


def poll(expected: object, ask: Callable[[], object]) -> object:
    """Repeats `ask` until it returns what is expected, also if a server does not listen yet. Returns its last result or error."""
    end = time.monotonic() + WAIT_SECONDS
    while True:
        try:
            found = ask()
        except (OSError, LookupError, subprocess.CalledProcessError) as error:
            found = error
        if found == expected or time.monotonic() > end:
            return found
        time.sleep(0.2)


def node_arguments(address: str, data: str | Path, settings: Sequence[str] = (), members: Sequence[str] = ()) -> list[str]:
    """Returns the arguments for a node that reaches only loopback. `members` are the addresses of its cluster, in the order of their ids."""
    settings = [f"egress.allowed={LOOPBACK}", *settings]
    arguments = ["server", f"--listen={address}", f"--data-dir={data}", *(f"--set={setting}" for setting in settings)]
    if members:
        listed = ",".join(f"{number}@{member}" for number, member in enumerate(members, 1))
        arguments += [f"--id={members.index(address) + 1}", f"--members={listed}"]
    return arguments


def start(command: Sequence[object], log: Path, **options: Any) -> subprocess.Popen[bytes]:
    """Starts a program with the options of `Popen`, and appends its output to `log` unless they name another place."""
    with log.open("a") as output:
        options = {"stdout": output, "stderr": output} | options
        return subprocess.Popen([str(word) for word in command], **options)


def kill(process: subprocess.Popen[bytes]) -> None:
    """Kills a program, and its children if it has a process group of its own."""
    if process.poll() is None:
        send_signal = os.killpg if os.getpgid(process.pid) == process.pid else os.kill
        send_signal(process.pid, signal.SIGKILL)
        process.wait()


class Server:
    """A node or another server in a new folder. It can be killed and started again."""

    def __init__(self, command: Sequence[object], port: int, folder: Path, ready_path: str = READY_PATH) -> None:
        self.command, self.port, self.folder, self.ready_path = command, port, folder, ready_path
        folder.mkdir(parents=True)
        self.start()

    def start(self) -> None:
        self.process = start(self.command, self.folder / "output.log", cwd=self.folder, stdin=subprocess.DEVNULL)

    def is_ready(self) -> bool:
        assert self.process.poll() is None, f"the server in {self.folder} has ended"
        try:
            return send(self.port, "GET", self.ready_path).status < 500
        except OSError:
            return False

    def wait(self) -> None:
        # A server in Java may need minutes on a busy machine.
        eventually(f"the server in {self.folder} is ready", self.is_ready, within_s=300)

    def kill(self) -> None:
        kill(self.process)

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Case(unittest.TestCase):
    """A test with a folder and free ports. Nodes use `port`, + 10 and + 20, and other programs + 1 to + 9. All end with the test."""

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.port = free_port([*range(1, 10), *(node + offset for node in (0, 10, 20) for offset in PORT_OFFSETS)])
        self.address = f"127.0.0.1:{self.port}"
        # Without proxies and settings of the machine. The commands and the clients keep their files in HOME.
        self.environment = {name: os.environ.get(name, "") for name in ("PATH", "LD_LIBRARY_PATH")} | {"HOME": str(self.folder)}
        self.environment |= CONFINED

    def start(self, name: str, *command: object, **options: Any) -> subprocess.Popen[bytes]:
        """Starts a program. Its output is in the file `NAME.log`."""
        process = start(command, self.folder / f"{name}.log", stdin=subprocess.PIPE, cwd=self.folder, env=self.environment, **options)
        self.enterContext(process)
        self.addCleanup(kill, process)
        return process

    def logs(self) -> str:
        logs = sorted([*self.folder.glob("*.log"), *self.folder.glob("data/dev/*.log")])
        return "".join(f"\n{log.name}:\n{log.read_text(errors='replace')[-3000:]}" for log in logs)

    def until(self, expected: object, ask: Callable[[], object]) -> None:
        """Waits until `ask` returns what is expected."""
        if (found := poll(expected, ask)) != expected:
            self.fail(f"expected {expected!r}, found {found!r}{self.logs()}")

    def ready(self, *addresses: str) -> None:
        """Waits until these nodes are ready, by default the first one."""
        self.until(True, lambda: all(call(address, READY_PATH) for address in addresses or [self.address]))
