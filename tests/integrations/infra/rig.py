"""Starts nodes, HAProxy and web servers for a test."""

import json
import os
import subprocess
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from testkit import LONG_LEASE, Case, call, node_arguments

HERE = Path(__file__).resolve().parent
INSTALLED = HERE / "../../compat/.cache"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{HERE}/.cache/classes:{INSTALLED}/java2/3/lib/*"]
MUSTER = os.environ["MUSTER"]
PASSWORD = "a-password"


class Rig(Case):
    def write(self, name: str, text: str) -> Path:
        (self.folder / name).write_text(text)
        return self.folder / name

    def node(self, *settings: str) -> subprocess.Popen[bytes]:
        return self.start("node", MUSTER, *node_arguments(self.address, "data", settings))

    def addresses(self) -> list[str]:
        """The nodes of a cluster. With an IP address for each one, a node that stops can name another one to Java clients."""
        return [f"127.0.0.{index + 1}:{self.port + 10 * index}" for index in range(3)]

    def member(self, index: int) -> subprocess.Popen[bytes]:
        members = self.addresses()
        return self.start(f"node-{index + 1}", MUSTER, *node_arguments(members[index], f"data-{index + 1}", members=members))

    def proxy(self, *rules: str) -> int:
        """Starts HAProxy in front of the cluster, when that is ready. Returns its port."""
        self.ready(*self.addresses())
        port = self.port + 1
        lines = ["global", "maxconn 500", "listen muster", "mode tcp", f"bind 127.0.0.1:{port}", "option httpchk GET /health/ready"]
        lines += ["timeout connect 10s", "timeout check 10s", "timeout client 5m", "timeout server 5m", "option redispatch", *rules]
        lines += [f"server node{index} {address} check inter 500ms rise 1" for index, address in enumerate(self.addresses())]
        self.start("haproxy", "haproxy", "-db", "-f", self.write("haproxy.cfg", "\n".join(lines) + "\n"))
        return port

    def muster(self, *words: str) -> str:
        """Runs a command of operators at the first node."""
        command = [MUSTER, *words, "--server", self.address]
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
        instance = {"serviceName": service, "ip": ip, "port": port, "metadata": json.dumps(LONG_LEASE | (metadata or {})), **more}
        query = urllib.parse.urlencode(instance | {"username": "nacos", "password": PASSWORD})
        call(self.address, f"/nacos/v1/ns/instance?{query}", "POST")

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
