"""Zipkin's server. It registers itself as a Eureka client, and shows muster's traces: `server.py steps`. Only Python's own library is
needed. Settings come in the environment: COMPAT_NODES, COMPAT_RUN, COMPAT_IP, COMPAT_PORT, COMPAT_VERSION, COMPAT_JAR.
"""

import gzip
import json
import os
import socket
import subprocess
import sys
import threading
import urllib.error
import urllib.parse
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../python"))
from report import ask, check, eventually, listen, run  # noqa: E402

NODE = os.environ["COMPAT_NODES"].split(",")[0]
RUN = os.environ["COMPAT_RUN"]
IP = os.environ["COMPAT_IP"]
USER, PASSWORD = os.environ.get("COMPAT_USER", ""), os.environ.get("COMPAT_PASSWORD", "")
# The nodes send their traces to this port (tests/compat/src/main.rs).
ZIPKIN = "%s:9411" % IP


def fetch(method, url, **headers):
    """The JSON of an answer, or nothing if there is none yet."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, method=method, headers=headers), timeout=5) as answer:
            body = answer.read()
    except (urllib.error.URLError, OSError):
        return None
    return json.loads(body) if body[:1] in (b"{", b"[") else body.decode()


def nacos(method, path, headers=None, **parameters):
    if USER:
        parameters.update(username=USER, password=PASSWORD)
    return fetch(method, "http://%s/nacos/v1/ns/%s?%s" % (NODE, path, urllib.parse.urlencode(parameters)), **(headers or {}))


def start_zipkin():
    # Not encoded: Zipkin sends %-codes as they are.
    login = "%s:%s@" % (USER, PASSWORD) if USER else ""
    settings = {
        "EUREKA_SERVICE_URL": "http://%s%s/eureka" % (login, NODE),
        "EUREKA_HOSTNAME": IP,
    }
    return subprocess.Popen(["java", "-Xmx256m", "-jar", os.environ["COMPAT_JAR"]], env={**os.environ, **settings}, stdout=sys.stderr)


def listed():
    """What a Nacos client finds."""
    hosts = nacos("GET", "instance/list", serviceName="zipkin", healthyOnly="true")["hosts"]
    return ["%s:%s" % (host["ip"], host["port"]) for host in hosts]


def registers_itself():
    eventually("Zipkin is listed", 60, lambda: ZIPKIN in listed())
    check(fetch("GET", "http://%s/health" % ZIPKIN), "Zipkin does not answer there")


def subscribe(service):
    """Subscribes as a client of 1.x, which acknowledges what it is sent."""
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind((IP, 0))

    def acknowledge():
        while True:
            packet, sender = udp.recvfrom(65536)
            push = json.loads(gzip.decompress(packet) if packet[:2] == b"\x1f\x8b" else packet)
            udp.sendto(json.dumps({"type": "push-ack", "lastRefTime": str(push["lastRefTime"]), "data": ""}).encode(), sender)

    threading.Thread(target=acknowledge, daemon=True).start()
    answer = nacos("GET", "instance/list", {"User-Agent": "Nacos-Java-Client:v1.4.6"}, serviceName=service, clientIP=IP, udpPort=udp.getsockname()[1])
    check(answer, "cannot subscribe")


def is_traced(ephemeral, trace, expected):
    """A registration that belongs to a trace shows there what became of it."""
    service = "compat-zipkin-%s-%s" % (RUN, ephemeral)
    subscribe(service)
    answer = nacos("POST", "instance", {"b3": "%s-000000000000000b-1" % trace}, serviceName=service, ip=IP, port=1, ephemeral=ephemeral)
    check(answer == "ok", "registered: %s" % answer)

    def shown():
        spans = fetch("GET", "http://%s/api/v2/trace/%s" % (ZIPKIN, trace)) or []
        notes = {span["name"]: [note["value"] for note in span.get("annotations", [])] for span in spans}
        return notes if set(expected) <= set(notes) else None

    notes = eventually("the trace of a registration", 30, shown)
    for name, values in expected.items():
        check(notes[name] == values, "%s has %s" % (name, notes[name]))
    return ", ".join(notes)


def steps():
    # The client `zipkin-java` uses the same port.
    ask("turn")
    zipkin = start_zipkin()
    try:
        run("registers_itself", registers_itself)
        run("shows_ephemeral", is_traced, "true", "%032x" % 0xE1, {"push": ["acknowledged"]})
        run("shows_persistent", is_traced, "false", "%032x" % 0xF1, {"propose": ["committed", "applied"], "push": ["acknowledged"]})
    finally:
        zipkin.terminate()
        zipkin.wait()
    run("deregisters_itself", lambda: eventually("Zipkin is not listed", 10, lambda: ZIPKIN not in listed()))


listen()
{"steps": steps}[sys.argv[1]]()
