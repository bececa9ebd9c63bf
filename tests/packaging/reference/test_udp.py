"""UDP pushes through nginx and with logins, for a subscriber behind NAT on a network that drops IP fragments."""

import hashlib
import json
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlencode

from case import ReferenceCase
from reference import PORT, PROXY_NAME

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/subscribe.py"
SERVER = f"{PROXY_NAME}:{PORT}"
# The router drops fragments before it would reassemble them for NAT.
NO_FRAGMENTS = "table ip fragments { chain drop_all { type filter hook prerouting priority -450; ip frag-off & 0x3fff != 0 drop; }; }"
# Each node sees another port, and can reach the subscriber only after a datagram from it.
NAT = """
table ip nat {{
    chain outward {{ type nat hook postrouting priority 100; ip saddr {ip} masquerade fully-random; }}
    chain inward {{ type filter hook forward priority 0; ip daddr {ip} ct state new drop; }}
}}
"""
# A subscriber without `udpId`, as Nacos's libraries are. It polls one node, and prints the reason why it gets no pushes.
PLAIN_SUBSCRIBER = """
import gzip, json, select, socket, sys, urllib.request
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 0))
while True:
    answer = json.load(urllib.request.urlopen(f"{sys.argv[1]}&udpPort={udp.getsockname()[1]}"))
    print("reason", answer.get("pollOnly", {}).get("reason"), flush=True)
    while select.select([udp], [], [], 5)[0]:
        data, node = udp.recvfrom(65535)
        packet = json.loads(gzip.decompress(data) if data[0] == 0x1F else data)
        udp.sendto(json.dumps({"lastRefTime": packet["lastRefTime"]}).encode(), node)
"""


class Udp(ReferenceCase):
    def add_rules(self, rules: str) -> None:
        subprocess.run(["nft", "-f", "-"], input=rules + "\n", text=True, check=True)

    def register(self, service: str, port: int, noise_bytes: int) -> None:
        """Registers an instance that stays without beats. Its metadata hardly shrinks."""
        noise = hashlib.shake_128(str(port).encode()).hexdigest(noise_bytes // 2)
        metadata = {"noise": noise, "preserved.heart.beat.timeout": "900000", "preserved.ip.delete.timeout": "900000"}
        form = urlencode({"serviceName": service, "ip": "127.0.0.1", "port": port, "metadata": json.dumps(metadata)})
        self.until("ok", lambda: self.deployment.request(self.nodes[port % 3].machine, "POST", "/nacos/v1/ns/instance", form).text)

    def members(self, service: str) -> list[dict]:
        path = f"/nacos/v3/admin/muster/subscribers?serviceName={service}"
        return json.loads(self.deployment.request(self.deployment.nginx.machine, "GET", path).text)["members"]

    def has_acknowledged(self, service: str, agent: str) -> bool:
        """Tells whether a subscriber has acknowledged a datagram about the newest list of some node."""
        pushes = [(member, it["last_push"]) for member in self.members(service) for it in member["subscribers"] if it["agent"].startswith(agent)]
        return any(push and push["list_ms"] == member["newest_ms"] and push["acked_after_ms"] is not None for member, push in pushes)

    def follow_changes(self, service: str, noise_bytes: int, source: str) -> None:
        self.add_rules(NO_FRAGMENTS + NAT.format(ip=self.deployment.clients.ip))
        example = self.client(f"{service}-example", sys.executable, EXAMPLE, service, SERVER, MUSTER_TOKEN=self.deployment.token)
        watch = self.client(f"{service}-watch", self.deployment.program, "instance", "watch", service)
        self.until_printed(example, "poll [")
        self.until_printed(watch, " instances")
        ports = iter(range(2000, 2006))

        def is_told_by_datagram() -> bool:
            """A poll can happen to bring a change first, so this tries several."""
            port = next(ports)
            self.register(service, port, noise_bytes)
            for output in (example, watch):
                self.until_printed(output, f"127.0.0.1:{port}")
            first = next(line for line in example.read_text().splitlines() if f":{port}'" in line)
            return first.startswith(source) and self.has_acknowledged(service, "muster-sdk")

        self.assertTrue(any(is_told_by_datagram() for _ in range(6)), example.read_text()[-500:])
        self.until(True, lambda: self.has_acknowledged(service, "Python"))

    def test_a_small_list_is_pushed_through_nat(self):
        self.follow_changes("small", 0, "push")

    def test_a_list_that_fits_into_no_datagram_is_announced_through_nat_and_fetched_through_nginx(self):
        for port in range(1000, 1200):
            self.register("large", port, 800)
        self.follow_changes("large", 800, "notice")

    def test_lost_fragments_are_named_to_a_subscriber_without_an_id_and_to_the_operator(self):
        self.add_rules(NO_FRAGMENTS)
        url = f"http://{self.nodes[0].name}:{PORT}/nacos/v1/ns/instance/list?serviceName=middling&accessToken={self.deployment.token}"
        output = self.client("plain", sys.executable, "-c", PLAIN_SUBSCRIBER, url)
        self.until_printed(output, "reason None")
        for port in range(1000, 1008):
            self.register("middling", port, 800)
        self.until_printed(output, "reason fragments")
        self.until(True, lambda: "large pushes are lost" in self.muster("service", "subscribers", "middling"))
