"""nginx keeps serving when the machine of a node dies, when DNS is down, and when the nodes have other addresses than at `init`."""

import re

from case import ReferenceCase

BEAT = "/nacos/v1/ns/instance/beat?serviceName=beating&ip=10.0.2.1&port=80"
# Enough to meet each node several times.
REQUESTS = range(6)


class NginxSurroundings(ReferenceCase):
    def setUp(self):
        super().setUp()
        self.nginx = self.deployment.nginx

    def statuses(self):
        """Sends each kind of request. One that hangs until the timeout for long polls fails the test."""
        publish = f"/nacos/v1/cs/configs?dataId={self._testMethodName}&group=G&content=x"
        requests = [("PUT", BEAT), ("POST", publish), ("GET", "/nacos/v1/console/namespaces")]
        return {self.deployment.request(self.nginx.machine, *request).status for request in requests for _ in REQUESTS}

    def restart_nginx(self):
        self.nginx.kill()
        self.nginx.start()
        self.until(200, lambda: self.deployment.request(self.nginx.machine, "PUT", BEAT).status)

    def test_no_request_hangs_on_a_connection_to_a_dead_machine(self):
        leader = self.deployment.leader()
        self.assertEqual(self.statuses(), {200})
        # Leaves pooled connections to all nodes.
        for _ in REQUESTS:
            self.deployment.request(self.nginx.machine, "PUT", BEAT)
        self.network.cut(self.nginx.machine, [next(node.machine for node in self.nodes if node is not leader)])
        self.addCleanup(self.restart_nginx)
        self.assertEqual(self.statuses(), {200})
        self.assertGreater(self.network.heal(), 0)

    def test_nginx_starts_while_dns_is_down(self):
        for server in self.deployment.names.servers:
            server.stop()
        self.restart_nginx()
        self.assertEqual(self.statuses(), {200})

    def test_nginx_finds_the_nodes_by_name_when_none_of_its_addresses_works(self):
        file = self.nginx.machine.folder / "nginx.conf"
        written = file.read_text()
        self.addCleanup(self.restart_nginx)
        self.addCleanup(file.write_text, written)
        # As if the names had led to the machine of the clients at `init`.
        moved, count = re.subn(r"server 10\.0\.1\.\d+:", f"server {self.deployment.clients.ip}:", written)
        self.assertGreater(count, 0)
        file.write_text(moved)
        self.restart_nginx()
        self.assertEqual(self.statuses(), {200})
