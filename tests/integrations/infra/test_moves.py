"""Java clients that connect slowly keep their instances listed while their nodes restart."""

import json
import subprocess
import time

from rig import JAVA, Rig
from testkit import call

CLIENTS = 24
# A client registers again up to 3 s after it has connected. One that switches twice needs 2 s more for the second connection.
SETTLE_SECONDS = 6


def listed(address: str) -> int:
    return len(json.loads(call(address, "/nacos/v1/ns/instance/list?serviceName=crowd&healthyOnly=true"))["hosts"])


class Moves(Rig):
    def fewest_listed(self, stopping: subprocess.Popen[bytes], addresses: list[str]) -> int:
        """Watches the other nodes until the node has stopped and its clients have settled."""
        fewest, end = CLIENTS, float("inf")
        while time.monotonic() < end:
            fewest = min(fewest, *map(listed, addresses))
            if stopping.poll() is not None:
                end = min(end, time.monotonic() + SETTLE_SECONDS)
            time.sleep(0.1)
        return fewest

    def test_no_instance_is_lost_although_a_new_connection_takes_two_seconds(self) -> None:
        addresses = self.addresses()
        nodes = [self.member(index) for index in range(3)]
        proxy = self.proxy("tcp-request inspect-delay 2s", "tcp-request content accept if WAIT_END")
        java = [*JAVA, f"-Duser.home={self.folder}", "-Dnacos.server.grpc.port.offset=0"]
        crowd = self.start("java", *java, "Crowd", f"127.0.0.1:{proxy}", CLIENTS)
        self.until([CLIENTS] * 3, lambda: [listed(address) for address in addresses])

        for index in range(2):
            nodes[index].terminate()
            self.assertEqual(self.fewest_listed(nodes[index], addresses[:index] + addresses[index + 1 :]), CLIENTS)
            nodes[index] = self.member(index)
            self.ready(addresses[index])
        crowd.kill()
        self.until(0, lambda: listed(addresses[0]))
