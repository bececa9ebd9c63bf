"""An nginx that a team has set up for Nacos. The suite `reference` tests the one that `muster cluster init` writes."""

import subprocess

from rig import MUSTER, Rig
from testkit import node_arguments, send

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
CONFIGS = "/nacos/v1/cs/configs"


class Nginx(Rig):
    def start_nginx(self, text: str) -> None:
        folders = " ".join(f"{name}_temp_path {name};" for name in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
        whole = f"daemon off; master_process off; pid pid; events {{}} http {{ {folders} access_log off;\n{text} }}"
        settings = self.write("nginx.conf", whole)
        self.start("nginx", "nginx", "-p", self.folder, "-e", "stderr", "-c", settings)
        self.ready(f"127.0.0.1:{self.port + 1}")

    def publish(self, number: int) -> int:
        return send(self.port + 1, "POST", CONFIGS, FORM, f"dataId=a{number}&group=G&content={'x' * 100_000}").status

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
