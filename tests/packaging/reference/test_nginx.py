"""nginx passes a write on to a node that is ready, and repeats none with an unknown outcome."""

from functools import partial

from case import ReferenceCase
from reference import PORT
from testkit import READY_PATH, eventually, send

CONFIGS = "/nacos/v1/cs/configs"
# A strong read, after which a node has every acknowledged write. Only the admin API has such reads.
BARRIER = "/nacos/v3/admin/muster/services?consistency=strong"
# Enough to meet each node several times.
WRITES = range(9)


class Nginx(ReferenceCase):
    def setUp(self):
        super().setUp()
        self.leader = self.deployment.leader()
        self.failing = next(node for node in self.nodes if node is not self.leader)

    def path(self, number):
        return f"{CONFIGS}?dataId={self._testMethodName}-{number}&group=G"

    def publish(self, number):
        return self.deployment.request(self.deployment.nginx.machine, "POST", self.path(number), f"content={'x' * 100_000}").status

    def read(self, number):
        """On a busy machine, the node can lose its leadership. Then it lags behind, and answers 503 until it has caught up."""
        answers = []

        def has_answered():
            answers[:] = [self.deployment.request(self.leader.machine, "GET", path) for path in (BARRIER, self.path(number))]
            return answers[0].status == 200 and answers[1].status in {200, 404}

        eventually("a read that follows all writes", has_answered, pause_s=0.2)
        return answers[1]

    def test_a_url_with_the_longest_metadata_passes(self):
        path = f"/nacos/v1/ns/instance?serviceName=long&ip=127.0.0.1&port=1&metadata=methods%3D{'%2F' * 16_000}"
        self.assertEqual(self.deployment.request(self.deployment.nginx.machine, "POST", path, "").status, 200)

    def test_writes_succeed_while_a_node_is_down_and_while_it_is_not_ready(self):
        self.failing.stop()
        self.assertEqual([self.publish(number) for number in WRITES], [200] * len(WRITES))

        self.network.cut(self.failing.machine, [node.machine for node in self.nodes])
        self.failing.start()
        self.until(503, lambda: send(PORT, "GET", READY_PATH, ip=self.failing.machine.ip).status)
        self.assertEqual([self.publish(f"unready-{number}") for number in WRITES], [200] * len(WRITES))
        self.assertEqual({len(self.read(f"unready-{number}").text) for number in WRITES}, {100_000})

    def test_a_write_whose_connection_breaks_is_not_repeated(self):
        # The handshakes of TCP and TLS have smaller packets, so the connection breaks when nginx sends the request.
        breaks = f"ip daddr {self.failing.machine.ip} tcp dport {PORT} meta length > 1400 reject with tcp reset"
        self.network.set_rules(breaks)
        outcomes = {(self.publish(number), self.read(number).status) for number in WRITES}
        self.assertEqual(outcomes, {(200, 200), (502, 404)})

        def create(number):
            return self.deployment.request(self.leader.machine, "POST", self.path(number), "content=x").status

        for number in WRITES:
            self.until(200, partial(create, number))

        def delete(number):
            return self.deployment.request(self.deployment.nginx.machine, "DELETE", f"{self.path(number)}&padding={'x' * 2000}").status

        self.assertEqual({(delete(number), self.read(number).status) for number in WRITES}, {(200, 404), (502, 200)})
