"""The examples in deploy/proxies, with the addresses of this test and without TLS."""

import csv
import os
import re
import select
import signal
import socket
from http.client import HTTPConnection

from rig import HERE, Rig
from testkit import poll, send

EXAMPLES = HERE.parents[2] / "deploy/proxies"


class Examples(Rig):
    def example(self, name: str, nodes: list[str]) -> str:
        text = (EXAMPLES / name).read_text()
        return re.sub(r"10\.0\.0\.(\d):8848", lambda found: nodes[int(found[1]) - 1], text)

    def start_haproxy(self) -> None:
        text = self.example("haproxy.cfg", self.addresses()).replace(" send-proxy-v2", "").replace("    bind :9848\n", "").replace("    bind :1443\n", "")
        text = re.sub(r"bind :443.*", f"bind 127.0.0.1:{self.port + 2}", text).replace("bind :8848", f"bind 127.0.0.1:{self.port + 1}")
        text = text.replace("\nglobal\n", f"\nglobal\n maxconn 100\n stats socket 127.0.0.1:{self.port + 3}\n")
        self.start("haproxy", "haproxy", "-db", "-f", self.write("haproxy.cfg", text))
        self.ready(f"127.0.0.1:{self.port + 1}")

    def until_states(self, backend: str, expected: list[str]) -> None:
        def states() -> list[str]:
            with socket.create_connection(("127.0.0.1", self.port + 3)) as stats, stats.makefile() as answer:
                stats.sendall(b"show stat\n")
                return [row["status"] for row in csv.DictReader(answer) if row["# pxname"] == backend and row["svname"] != "BACKEND"]

        self.assertEqual(poll(expected, states), expected)

    def test_haproxy_closes_the_connections_to_a_node_that_hangs_and_not_to_one_without_a_majority(self) -> None:
        nodes = [self.member(index) for index in range(3)]
        self.ready(*self.addresses())
        self.start_haproxy()
        self.until_states("clients_majority", ["UP", "UP", "UP"])
        # One to each node, because of `leastconn`.
        connections = [HTTPConnection("127.0.0.1", self.port + 1, timeout=30) for _ in nodes]
        for connection in connections:
            self.addCleanup(connection.close)
            connection.request("GET", "/health/ready")
            connection.getresponse().read()
        for node in nodes[:2]:
            os.kill(node.pid, signal.SIGSTOP)
            self.addCleanup(os.kill, node.pid, signal.SIGCONT)
        self.until_states("clients_majority", ["DOWN", "DOWN", "NOLB"])
        self.until_states("clients_ready", ["DOWN", "DOWN", "UP"])
        closed, _, _ = select.select([connection.sock for connection in connections], [], [], 0)
        self.assertEqual(len(closed), 2)
        for port in (self.port + 1, self.port + 2):
            self.assertEqual(send(port, "GET", "/health/ready").status, 200)
        for node in nodes[:2]:
            os.kill(node.pid, signal.SIGCONT)
        self.until_states("clients_majority", ["UP", "UP", "UP"])

    def test_nginx_asks_the_node_to_close_exactly_the_connections_without_a_pool(self) -> None:
        self.node("access.mode=open")
        self.ready()
        text = re.sub(r"ssl_certificate.*", "", self.example("nginx.conf", [self.address] * 3))
        text = text.replace("listen 443 ssl", f"listen 127.0.0.1:{self.port + 1}; add_header Node-Connection $upstream_http_connection")
        folders = " ".join(f"{name}_temp_path {name};" for name in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
        whole = f"daemon off; master_process off; pid pid; events {{}} http {{ {folders} access_log off;\n{text} }}"
        self.start("nginx", "nginx", "-p", self.folder, "-e", "stderr", "-c", self.write("nginx.conf", whole))
        self.ready(f"127.0.0.1:{self.port + 1}")
        for path, expected in [("/nacos/v1/console/namespaces", "close"), ("/nacos/v1/ns/instance/list?serviceName=a", None)]:
            connection = HTTPConnection("127.0.0.1", self.port + 1, timeout=30)
            self.addCleanup(connection.close)
            connection.request("GET", path)
            answer = connection.getresponse()
            self.assertEqual((answer.status, answer.getheader("Node-Connection")), (200, expected))
