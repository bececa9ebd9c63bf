#!/usr/bin/env python3
"""subscribe.py SERVICE HOST:PORT prints each new list of a service. A login goes into MUSTER_TOKEN. See docs/features/udp-pushes.md."""

import contextlib
import gzip
import json
import os
import select
import socket
import sys
import time
from typing import Any
from urllib.parse import urlencode
from urllib.request import Request, urlopen

udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 0))
query = urlencode({"serviceName": sys.argv[1], "udpPort": udp.getsockname()[1], "udpId": os.urandom(16).hex()})
login = {"Authorization": f"Bearer {token}"} if (token := os.getenv("MUSTER_TOKEN")) else {}
url = f"http://{sys.argv[2]}/nacos/v1/ns/instance/list?{query}"
held: Any = {"lastRefTime": -1, "checksum": None, "hosts": None}
hellos: dict[tuple[str, int], str] = {}
poll_at = 0.0


def decode(data: bytes) -> Any:
    return json.loads(gzip.decompress(data) if data[:2] == b"\x1f\x8b" else data)


def take(source: str, service: Any) -> None:
    if service["lastRefTime"] >= held["lastRefTime"]:  # A datagram can arrive late, and a node can lag.
        if service["hosts"] != held["hosts"]:
            print(source, [f"{host['ip']}:{host['port']}" for host in service["hosts"] if host["healthy"]], flush=True)
        held.update(service)


def poll(notice: Any = None) -> float:
    """Fetches the list and renews the subscription. Returns the time of the next poll."""
    announced = "&" + urlencode({"udpNotice": json.dumps(notice)}) if notice else ""
    service = decode(urlopen(Request(url + announced, headers={"Accept-Encoding": "gzip", **login}), timeout=10).read())
    if node := service.get("udp"):
        hellos[node["host"], node["port"]] = node["hello"]
    for address, hello in hellos.items():
        with contextlib.suppress(OSError):
            udp.sendto(hello.encode(), address)
    if "pollOnly" in service:
        print("no pushes:", service["pollOnly"]["message"], file=sys.stderr)
    if notice and notice["checksum"] == service["checksum"]:  # Each node has its own time for the same list.
        service["lastRefTime"] = max(service["lastRefTime"], notice["lastRefTime"])
    take("notice" if notice else "poll", service)
    return time.monotonic() + int(service["cacheMillis"]) / 1000


def lacks(notice: Any) -> bool:
    if notice["checksum"] == held["checksum"]:  # The list has come back, so a late one from in between is older.
        held["lastRefTime"] = max(held["lastRefTime"], notice["lastRefTime"])
    return bool(notice["lastRefTime"] > held["lastRefTime"])


while True:
    if (wait := poll_at - time.monotonic()) <= 0 or not select.select([udp], [], [], wait)[0]:
        poll_at = poll()
        continue
    data, sender = udp.recvfrom(65535)
    packet = decode(data)
    if packet["type"] == "dom":
        take("push", json.loads(packet["data"]))
    elif packet["type"] == "notice" and lacks(notice := json.loads(packet["data"])):
        poll_at = poll(notice)
        if lacks(notice):  # A node that lags has answered. Without an ack, the notice comes again.
            continue
    udp.sendto(json.dumps({"type": "push-ack", "lastRefTime": packet["lastRefTime"]}).encode(), sender)
