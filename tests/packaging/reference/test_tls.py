"""Clients with and without TLS, side by side behind nginx. tests/compat/tls has the recipes of all libraries."""

import subprocess
from pathlib import Path

from case import ReferenceCase
from reference import ADMIN, PORT, PROXY_NAME
from testkit import poll

PYTHON = Path(__file__).resolve().parents[2] / "compat/.cache/python-3/bin/python"


class Tls(ReferenceCase):
    def printed(self, *command, **environment):
        command, environment = self.deployment.clients.inside(*command), self.deployment.environment | environment
        return subprocess.run(command, env=environment, input="", text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout

    def test_a_usual_client_needs_one_hello_and_no_slow_curve_at_any_port(self):
        node = self.nodes[0].name
        for address in (f"{node}:{PORT}", f"{node}:9848", f"{PROXY_NAME}:1443"):
            said = self.printed("openssl", "s_client", "-msg", "-connect", address, "-CAfile", self.deployment.written / "ca.crt", OPENSSL_CONF="/dev/null")
            self.assertEqual(said.count("ClientHello"), 1, said)
            for part in ("X25519", "Server public key is 256 bit", "Verification: OK"):
                self.assertIn(part, said)

    def test_doctor_names_a_client_that_reaches_nginx_without_tls(self):
        client = self.client("plain", PYTHON, Path(__file__).with_name("grpc_client.py"), f"{PROXY_NAME}:{PORT}", ADMIN, self.deployment.password())
        self.until_printed(client, "ports [1")
        tls = [f"--server=https://{PROXY_NAME}", f"--ca={self.deployment.written}/ca.crt"]
        named = f"user {ADMIN} uses no TLS at {self.deployment.clients.ip} (registers billing"

        def doctor():
            return self.printed(self.deployment.program, "doctor", "--production", *tls, MUSTER_TOKEN=self.deployment.token)

        poll(True, lambda: named in doctor())
        said = doctor()
        self.assertIn(named, said)
        self.assertNotIn("check grpc", said)

    def test_no_node_has_the_password_of_the_administrator(self):
        for file in self.deployment.written.glob("node-*/*"):
            self.assertNotIn(self.deployment.password(), file.read_text(), file)
