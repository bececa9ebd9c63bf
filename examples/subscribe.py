#!/usr/bin/env python3
"""subscribe.py SERVICE HOST:PORT prints each new list of a service. A login goes into MUSTER_TOKEN. See docs/features/udp-pushes.md."""

import gzip
import json
import os
import select
import socket
import sys
import time
from urllib.parse import urlencode
from urllib.request import Request, urlopen

udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 0))
url = f"http://{sys.argv[2]}/nacos/v1/ns/instance/list?" + urlencode({"serviceName": sys.argv[1], "udpPort": udp.getsockname()[1]})
login = {"Authorization": f"Bearer {token}"} if (token := os.getenv("MUSTER_TOKEN")) else {}
renew_at, newest = 0.0, -1
while True:
    if (wait := renew_at - time.monotonic()) > 0 and select.select([udp], [], [], wait)[0]:
        data, node = udp.recvfrom(65535)
        packet = json.loads(gzip.decompress(data) if data[:2] == b"\x1f\x8b" else data)
        udp.sendto(json.dumps({"type": "push-ack", "lastRefTime": packet["lastRefTime"]}).encode(), node)
        if packet["type"] != "dom":  # A probe needs only the ack.
            continue
        source, service = "push", json.loads(packet["data"])
    else:
        source, service = "poll", json.load(urlopen(Request(url, headers=login), timeout=10))
        renew_at = time.monotonic() + service["cacheMillis"] / 1000
    if "pollOnly" in service:
        print("no pushes:", service["pollOnly"]["message"], file=sys.stderr)
    if service["lastRefTime"] > newest:  # A datagram can arrive late or twice.
        newest = service["lastRefTime"]
        print(source, [f"{host['ip']}:{host['port']}" for host in service["hosts"] if host["healthy"]], flush=True)
