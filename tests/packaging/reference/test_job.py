"""The job of the README, through nginx and with logins."""

import socket
import sys
from pathlib import Path

from case import ReferenceCase
from network import ROUTER
from reference import ADMIN, PORT, PROXY_NAME
from testkit import send

ROOT = Path(__file__).resolve().parents[3]
SERVER = f"{PROXY_NAME}:{PORT}"


class Job(ReferenceCase):
    def test_a_caller_without_a_login_is_refused(self):
        self.assertEqual(send(PORT, "GET", "/nacos/v1/ns/instance/list?serviceName=orders", ip=PROXY_NAME).status, 403)

    def test_a_configuration_that_is_written_with_tls_is_read_without(self):
        tls = [f"--server=https://{PROXY_NAME}", f"--ca={self.deployment.written}/ca.crt", f"--token={self.deployment.token}"]
        self.muster("config", "set", "orders.yaml", "--content", "limit: 5", *tls)
        path = "/nacos/v1/cs/configs?dataId=orders.yaml&group=DEFAULT_GROUP"
        self.until((200, "limit: 5"), lambda: self.deployment.request(self.deployment.nginx.machine, "GET", path))

    def test_a_udp_subscriber_is_pushed_an_ephemeral_instance(self):
        subscriber = self.subscribe("orders")
        self.client("provider", self.deployment.program, "instance", "register", "orders", f"{self.deployment.clients.ip}:8081")
        self.until_printed(subscriber, f"push ['{self.deployment.clients.ip}:8081']")

    def test_a_persistent_instance_is_pushed_and_can_be_deregistered_after_the_leader_is_killed(self):
        # The nodes check this port.
        self.enterContext(socket.create_server((ROUTER, 5432)))
        subscriber = self.subscribe("database")
        self.muster("instance", "register", "database", f"{ROUTER}:5432", "--persistent")
        self.until_printed(subscriber, f"push ['{ROUTER}:5432']")

        self.deployment.leader().kill()
        self.deployment.leader()
        self.until(True, lambda: f"{ROUTER}:5432" in self.muster("instance", "list", "database"))
        self.muster("instance", "deregister", "database", f"{ROUTER}:5432", "--persistent")
        self.until(False, lambda: f"{ROUTER}:5432" in self.muster("instance", "list", "database"))

    def test_a_grpc_client_registers_and_is_pushed_instances_and_a_configuration(self):
        python = ROOT / "tests/compat/.cache/python-3/bin/python"
        client = self.client("grpc", python, Path(__file__).with_name("grpc_client.py"), SERVER, ADMIN, self.deployment.password())
        self.until_printed(client, "ports [1]")
        self.client("second", self.deployment.program, "instance", "register", "billing", "127.0.0.1:2")
        self.until_printed(client, "ports [1, 2]")
        self.muster("config", "set", "billing.yaml", "--content", "currency: EUR")
        self.until_printed(client, "content currency: EUR")

    def subscribe(self, service):
        """Starts the README's subscriber, which tells pushes from polls."""
        output = self.client(f"{service}-subscriber", sys.executable, ROOT / "examples/subscribe.py", service, SERVER, MUSTER_TOKEN=self.deployment.token)
        self.until_printed(output, "poll []")
        return output
