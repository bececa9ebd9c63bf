"""Starts nodes, other programs and web servers on loopback, and ends them after each test."""

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.parse
import urllib.request
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
INSTALLED = HERE / "../compat/.cache"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{HERE}/.cache/classes:{INSTALLED}/java2/3/lib/*"]
MUSTER = os.environ["MUSTER"]
# Longer than anything takes on a busy machine.
WAIT_SECONDS = 120
PASSWORD = "a-password"
# Lets an ephemeral instance stay for an hour without beats.
LASTING = {"preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000"}


def get(url: str, method: str = "GET") -> str:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(urllib.request.Request(url, method=method), timeout=30) as answer:
        return answer.read().decode()


class Rig(unittest.TestCase):
    """A test with a folder and free ports. Nodes use `port`, + 10 and + 20, and other programs + 1 to + 9."""

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        offsets = [*range(1, 10), *(node + offset for node in (0, 10, 20) for offset in (0, 1000, 1001))]
        self.port = int(subprocess.check_output([sys.executable, HERE / "../compat/free_ports.py", *map(str, offsets)]))
        # Without proxies and settings of the machine. The commands and the clients keep their files in HOME.
        self.environment = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH")} | {"HOME": str(self.folder)}

    def write(self, name: str, text: str) -> Path:
        (self.folder / name).write_text(text)
        return self.folder / name

    def start(self, name: str, *command: object) -> subprocess.Popen[bytes]:
        """Starts a program. Its output is in the file `NAME.log`."""
        with (self.folder / f"{name}.log").open("a") as log:
            words = [str(word) for word in command]
            process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=log, stderr=log, cwd=self.folder, env=self.environment)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def until(self, expected: object, ask: Callable[[], object]) -> None:
        """Waits until `ask` returns what is expected. A server that does not listen yet is asked again."""
        end = time.monotonic() + WAIT_SECONDS
        while True:
            try:
                found = ask()
            except (OSError, subprocess.CalledProcessError) as error:
                found = error
            if found == expected:
                return
            if time.monotonic() > end:
                logs = [f"{log.name}:\n{log.read_text()[-2000:]}" for log in sorted(self.folder.glob("*.log"))]
                self.fail("\n".join([f"expected {expected!r}, found {found!r}", *logs]))
            time.sleep(0.2)

    def node(self, *settings: str, flags: tuple[str, ...] = (), address: str = "") -> subprocess.Popen[bytes]:
        address = address or f"127.0.0.1:{self.port}"
        sets = [f"--set={setting}" for setting in settings]
        return self.start(address, MUSTER, "server", "--listen", address, "--data-dir", f"data-{address}", *flags, *sets)

    def ready(self, address: str = "") -> None:
        self.until(True, lambda: bool(get(f"http://{address or f'127.0.0.1:{self.port}'}/health/ready")))

    def addresses(self) -> list[str]:
        """The nodes of a cluster. With an IP address for each one, a node that stops can name another one to its clients."""
        return [f"127.0.0.{index + 1}:{self.port + 10 * index}" for index in range(3)]

    def member(self, index: int) -> subprocess.Popen[bytes]:
        members = ",".join(f"{other + 1}@{address}" for other, address in enumerate(self.addresses()))
        return self.node(flags=("--id", str(index + 1), "--members", members), address=self.addresses()[index])

    def proxy(self, *rules: str) -> int:
        """Starts HAProxy in front of the cluster, when that is ready. Returns its port."""
        for address in self.addresses():
            self.ready(address)
        port = self.port + 1
        lines = ["global", "maxconn 500", "listen muster", "mode tcp", f"bind 127.0.0.1:{port}", "option httpchk GET /health/ready"]
        lines += ["timeout connect 10s", "timeout check 10s", "timeout client 5m", "timeout server 5m", "option redispatch", *rules]
        lines += [f"server node{index} {address} check inter 500ms rise 1" for index, address in enumerate(self.addresses())]
        self.start("haproxy", "haproxy", "-db", "-f", self.write("haproxy.cfg", "\n".join(lines) + "\n"))
        return port

    def muster(self, *words: str) -> str:
        """Runs a command of operators at the first node."""
        command = [MUSTER, *words, "--server", f"127.0.0.1:{self.port}"]
        done = subprocess.run(command, input=PASSWORD, env=self.environment, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def enforced_node(self, *settings: str) -> None:
        """Starts a node with access control, and logs in as its administrator."""
        self.node("access.mode=enforced", *settings)
        self.ready()
        self.muster("user", "first-admin")
        self.muster("login", "nacos")

    def register(self, service: str, ip: str, port: int, metadata: dict[str, str] | None = None, **more: Any) -> None:
        instance = {"serviceName": service, "ip": ip, "port": port, "metadata": json.dumps(LASTING | (metadata or {})), **more}
        query = urllib.parse.urlencode(instance | {"username": "nacos", "password": PASSWORD})
        get(f"http://127.0.0.1:{self.port}/nacos/v1/ns/instance?{query}", "POST")

    def website(self, ip: str, port: int, text: str) -> None:
        """Answers each GET with the text."""

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_response(200)
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, *_: object) -> None:
                pass

        server = self.enterContext(ThreadingHTTPServer((ip, port), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
