"""Go clients move, although they cannot reach one of the nodes."""

import re

from rig import HERE, MUSTER, Rig
from test_moves import listed
from testkit import call, node_arguments

CLIENTS = 12


def connections(address: str) -> int:
    return int(re.findall(r"^muster_grpc_connections (\d+)", call(address, "/metrics"), re.MULTILINE)[0])


class GoMoves(Rig):
    def test_clients_leave_a_node_that_stops_and_return_to_it_when_they_are_asked(self) -> None:
        first, second, third = addresses = self.addresses()
        stopping, _ = self.member(0), self.member(1)
        closed = [f"grpc.listen=127.0.0.3:{self.port + 3}"]
        self.start("node-3", MUSTER, *node_arguments(third, "data-3", closed, addresses))
        self.ready(*addresses)
        for port in range(1, CLIENTS + 1):
            self.start("go", HERE / ".cache/go-roamer", port, *addresses)
        self.until(CLIENTS, lambda: listed(second))

        stopping.terminate()
        stopping.wait()
        self.until(CLIENTS, lambda: connections(second))
        self.member(0)
        self.ready(first)
        # Each client is told of the node that it cannot reach.
        order = f"/nacos/v2/core/loader/reloadCurrent?count=0&redirectAddress={third}"
        self.until(True, lambda: bool(call(second, order)))
        self.until([CLIENTS, 0], lambda: [connections(first), connections(second)])
        self.assertEqual(listed(first), CLIENTS)
