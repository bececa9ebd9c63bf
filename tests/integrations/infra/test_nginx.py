"""The example for nginx, in front of nodes of which one fails."""

import re
import socket
import subprocess
import threading

from rig import HERE, MUSTER, Rig
from testkit import call, node_arguments, send

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
CONFIGS = "/nacos/v1/cs/configs"


class Nginx(Rig):
    def nginx(self, third: str) -> None:
        """Starts a node, and nginx at `port + 1`. Its first two servers are that node."""
        self.node()
        self.ready()
        text = (HERE / "../../../deploy/proxies/nginx.conf").read_text().replace("10.0.0.3:8848", third)
        text = re.sub(r"10\.0\.0\.\d:8848", self.address, text).replace("443 ssl", f"127.0.0.1:{self.port + 1}")
        text = re.sub(r"ssl_certificate.*", "", text)
        self.start_nginx(text)

    def start_nginx(self, text: str) -> None:
        folders = " ".join(f"{name}_temp_path {name};" for name in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
        whole = f"daemon off; master_process off; pid pid; events {{}} http {{ {folders} access_log off;\n{text} }}"
        settings = self.write("nginx.conf", whole)
        self.start("nginx", "nginx", "-p", self.folder, "-e", "stderr", "-c", settings)
        self.ready(f"127.0.0.1:{self.port + 1}")

    def publish(self, number: int) -> int:
        return send(self.port + 1, "POST", CONFIGS, FORM, f"dataId=a{number}&group=G&content={'x' * 100_000}").status

    def test_writes_succeed_while_a_node_is_not_ready(self) -> None:
        alone = [f"127.0.0.1:{self.port + offset}" for offset in (10, 20)]
        self.start("unready", MUSTER, *node_arguments(alone[0], "data-2", members=alone))
        self.until(503, lambda: send(self.port + 10, "GET", "/health/ready").status)
        self.nginx(alone[0])
        self.assertEqual([self.publish(number) for number in range(9)], [200] * 9)
        self.assertEqual(len(call(self.address, f"{CONFIGS}?dataId=a8&group=G")), 100_000)

    def test_writes_succeed_while_a_node_is_down(self) -> None:
        self.nginx(f"127.0.0.1:{self.port + 10}")
        self.assertEqual([self.publish(number) for number in range(9)], [200] * 9)

    def test_a_write_whose_connection_breaks_is_not_repeated(self) -> None:
        listener = self.enterContext(socket.create_server(("127.0.0.1", self.port + 2)))

        def read_and_die() -> None:
            while True:
                with listener.accept()[0] as connection:
                    connection.recv(1_000)

        threading.Thread(target=read_and_die, daemon=True).start()
        self.nginx(f"127.0.0.1:{self.port + 2}")
        published = [self.publish(number) for number in range(9)]
        stored = [send(self.port, "GET", f"{CONFIGS}?dataId=a{number}&group=G").status for number in range(9)]
        self.assertEqual(set(zip(published, stored, strict=True)), {(200, 200), (502, 404)})
        for number in range(9):
            send(self.port, "POST", CONFIGS, FORM, f"dataId=a{number}&group=G&content=x")
        paths = [f"{CONFIGS}?dataId=a{number}&group=G" for number in range(9)]
        deleted = [send(self.port + 1, "DELETE", path).status for path in paths]
        stored = [send(self.port, "GET", path).status for path in paths]
        self.assertEqual(set(zip(deleted, stored, strict=True)), {(200, 404), (502, 200)})

    def test_a_refused_request_does_not_make_an_nginx_with_default_max_fails_shut_the_node_out(self) -> None:
        settings = self.write("muster.toml", "[config_store]\nentries_max = 1\n")
        self.start("full", MUSTER, *node_arguments(self.address, "data"), "--config", settings)
        self.ready()
        proxy = f"127.0.0.1:{self.port + 1}"
        # Nothing listens at the second address.
        nodes = f"upstream nodes {{ server {self.address}; server 127.0.0.1:{self.port + 10}; }}"
        location = "location / { proxy_pass http://nodes; proxy_next_upstream error timeout http_503; }"
        self.start_nginx(f"{nodes} server {{ listen {proxy}; {location} }}")
        self.assertEqual(self.publish(0), 200)
        for _ in range(3):
            command = [MUSTER, "config", "set", "b", "--content", "x", "--server", proxy]
            refused = subprocess.run(command, capture_output=True, text=True, check=False)
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn("limit", refused.stderr)
            self.assertEqual(send(self.port + 1, "GET", f"{CONFIGS}?dataId=a0&group=G").status, 200)
