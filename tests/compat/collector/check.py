"""Starts three nodes with access control, and sends them spans with real senders: `check.py MUSTER RELAY PORT`. See run.sh."""

import base64
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc
import requests
import testkit
from opentelemetry.exporter.otlp.proto.grpc.trace_exporter import (
    OTLPSpanExporter as GrpcExporter,
)
from opentelemetry.exporter.otlp.proto.http.trace_exporter import (
    OTLPSpanExporter as HttpExporter,
)
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter
from opentelemetry.trace import StatusCode

MUSTER, RELAY, PORT = sys.argv[1], sys.argv[2], int(sys.argv[3])
INSTALLED = Path("../.cache/collector").resolve()
WORK = INSTALLED / "run"
LOGIN = ("nacos", "an-admin-password")
BASIC = "Basic " + base64.b64encode(":".join(LOGIN).encode()).decode()
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
SHOP, NEXT, BANK = PORT + 2, PORT + 3, PORT + 4
running: dict[str, subprocess.Popen[bytes]] = {}


def http(node: int) -> str:
    return f"127.0.0.1:{PORT + 100 * (node - 1)}"


def rpc(node: int) -> str:
    return f"127.0.0.1:{PORT + 100 * (node - 1) + 1}"


def start(name: str, command: list[str], **variables: str) -> None:
    inherited = {key: value for key, value in os.environ.items() if not key.startswith(("MUSTER_", "SW_"))}
    running[name] = testkit.start(command, WORK / f"{name}.log", env=inherited | variables)


def stop(name: str) -> None:
    testkit.kill(running.pop(name))


def start_node(node: int) -> None:
    members = [http(member) for member in (1, 2, 3)]
    settings = ["access.mode=enforced", "collector.enabled=true", f"collector.grpc_listen={rpc(node)}"]
    # The relay sends no login.
    settings += ['collector.open_networks=["127.0.0.0/8"]'] if node == 2 else []
    start(f"node-{node}", [MUSTER, *testkit.node_arguments(http(node), WORK / str(node), settings, members)])


def get(node: int, path: str) -> requests.Response:
    return requests.get(f"http://{http(node)}/api/v2/{path}", auth=LOGIN, timeout=60)


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        sys.exit(f"FAILED {what}: {found!r} instead of {wanted!r}; the logs are in {WORK}")
    print("ok", what, flush=True)


def eventually(what: str, ask: Callable[[], object], wanted: object) -> None:
    expect(what, testkit.poll(wanted, ask), wanted)


def chain(trace: list[dict[str, Any]]) -> list[str]:
    """The services from the first span to the deepest one. Empty if a span has no parent in the trace."""
    spans = {span["id"]: span for span in trace}
    longest: list[str] = []
    for last in trace:
        path = [last]
        while "parentId" in path[0]:
            if path[0]["parentId"] not in spans:
                return []
            path.insert(0, spans[path[0]["parentId"]])
        longest = max(longest, list(dict.fromkeys(span["localEndpoint"]["serviceName"] for span in path)), key=len)
    return longest


def chains(node: int, query: str) -> list[list[str]]:
    return [chain(trace) for trace in get(node, f"traces?limit=1000&{query}").json()]


def call(port: int, path: str) -> int:
    return requests.get(f"http://127.0.0.1:{port}{path}", timeout=60).status_code


def start_shop(name: str, protocol: str, collector: str) -> None:
    each_second = ["COLLECTOR_HEARTBEAT_PERIOD", "COLLECTOR_GET_PROFILE_TASK_INTERVAL", "METER_REPORTER_PERIOD"]
    settings = {"NAME": name, "PROTOCOL": protocol, "COLLECTOR_BACKEND_SERVICES": collector, "AUTHENTICATION": ":".join(LOGIN)}
    variables = {f"SW_AGENT_{key}": value for key, value in (settings | dict.fromkeys(each_second, "1")).items()}
    start(name, [sys.executable, "shop.py", str(SHOP), str(NEXT)], **variables)


def skywalking() -> None:
    agent = {"SW_AGENT_NAME": "bank", "SW_AGENT_COLLECTOR_BACKEND_SERVICES": rpc(3), "SW_AGENT_AUTHENTICATION": ":".join(LOGIN)}
    start("bank", ["node", "bank.js", str(BANK)], NODE_PATH=f"{INSTALLED}/node/node_modules", NODE_ENV="test", **agent)
    start("relay", [RELAY, "relay", str(NEXT), f"127.0.0.1:{BANK}", f"http://{http(2)}"])
    eventually("Node listens", lambda: call(BANK, "/"), 200)
    start_shop("shop", "grpc", rpc(1))
    eventually("Python calls Rust, which calls Node", lambda: call(SHOP, "/pay"), 200)
    expect("a call fails", call(SHOP, "/fail"), 500)
    for node in (1, 2, 3):
        eventually(f"node {node} has both traces", lambda n=node: chains(n, "serviceName=shop"), [["shop", "relay", "bank"]] * 2)
    expect("one of them has failed in Node", len(chains(1, "serviceName=bank&annotationQuery=error")), 1)
    links = {(link["parent"], link["child"]) for link in get(3, "dependencies").json()}
    expect("the map has their calls", links, {("shop", "relay"), ("relay", "bank")})

    settings = {"agent.service_name": "gateway", "agent.authentication": ":".join(LOGIN), "logging.output": "CONSOLE"}
    each_second = ["heartbeat_period", "get_profile_task_interval", "get_agent_dynamic_config_interval", "grpc_channel_check_interval"]
    settings |= {f"collector.{key}": "1" for key in each_second} | {"collector.backend_service": rpc(1), "logging.level": "INFO"}
    (WORK / "agent.config").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    options = [f"-javaagent:{INSTALLED}/lib/apm-agent.jar", f"-Dskywalking_config={WORK}/agent.config", "-cp", f"{INSTALLED}/classes"]
    # Without it, the agent's Byte Buddy refuses the classes of a JDK that is newer than 22.
    options.append("-Dorg.apache.skywalking.apm.dependencies.net.bytebuddy.experimental=true")
    start("gateway", [*JAVA, *options, "Gateway", str(SHOP)])
    whole = ["gateway", "shop", "relay", "bank"]
    # Five seconds, in which each agent makes each of its other calls.
    query = "serviceName=gateway&annotationQuery=exception and error=out of stock"
    eventually("Java begins traces with exceptions", lambda: chains(2, query).count(whole) >= 5, True)
    stop("gateway")
    stop("shop")

    start_shop("kiosk", "http", f"{':'.join(LOGIN)}@{http(1)}")
    eventually("Python starts with HTTP", lambda: call(SHOP, "/pay"), 200)
    eventually("its trace arrives", lambda: chains(3, "serviceName=kiosk"), [["kiosk", "relay", "bank"]])
    for name in ("kiosk", "relay", "bank"):
        stop(name)
    for name in ("shop", "kiosk", "bank", "gateway"):
        lines = (WORK / f"{name}.log").read_text().splitlines()
        expect(f"the agent of {name} logs no error", [line for line in lines if re.search("ERROR|'error'|Traceback", line)], [])


def opentelemetry(service: str, exporter: SpanExporter) -> None:
    """Sends a default batch, in which a fifth of the spans have failed with a stack trace of 12 KB, and one with 52 KB."""
    provider = TracerProvider(resource=Resource({"service.name": service}))
    provider.add_span_processor(BatchSpanProcessor(exporter))
    for number in range(512):
        with provider.get_tracer("compat").start_as_current_span("long" if number == 0 else "order") as span:
            if number % 5 == 0:
                span.add_event("exception", {"exception.stacktrace": "at x\n" * (10_400 if number == 0 else 2_400) + "TimeoutError"})
                span.set_status(StatusCode.ERROR, "late")
    provider.shutdown()
    found = [len(chains(2, f"serviceName={service}{query}")) for query in ("", "&annotationQuery=exception and error=late")]
    expect(f"{service} stores a default batch", found, [512, 103])
    expect("the longest stack trace keeps its end", "TimeoutError" in get(2, f"traces?serviceName={service}&spanName=long").text, True)


def refusals() -> None:
    def status(method: str, message: bytes, login: str) -> str:
        with grpc.insecure_channel(rpc(1)) as channel:
            try:
                channel.unary_unary(method)(message, metadata=[("authentication", login)] if login else [], timeout=60)
            except grpc.RpcError as error:
                return str(error.code().name)
        return "OK"

    export, login = "/opentelemetry.proto.collector.trace.v1.TraceService/Export", ":".join(LOGIN)
    methods = [export, "/skywalking.v3.TraceSegmentReportService/collectInSync", "/skywalking.v3.ManagementService/keepAlive"]
    for given, wanted in (("", "UNAUTHENTICATED"), ("no-token", "UNAUTHENTICATED"), ("ann:wrong", "UNAUTHENTICATED"), (login, "OK")):
        expect(f"gRPC answers {wanted} to {given[:5]!r}", {status(method, b"", given) for method in methods}, {wanted})
    found = [status(export, b"{}", login), status(export, bytes(17 << 20), login), status("/other/call", b"", login)]
    expect("wrong calls are not repeated", found, ["INVALID_ARGUMENT", "RESOURCE_EXHAUSTED", "UNIMPLEMENTED"])


# Fields that senders write, rightly or wrongly.
FIELDS = rb"""
"tags":{"http.status_code":200,"share":0.5,"":""} | "tags":{"a":"1","a":"2"},"tags":{"b":"3"} | "tags":null | "tags":{"a":null}
"tags":{"a":[1]} | "tags":[] | "name":7 | "name":"A","name":"B" | "name":"" | "name":{} | "name":"it\'s" | "kind":null | "kind":"client"
"kind":"CLIENT","shared":true | "kind":"SERVER","shared":true,"debug":true | "debug":"true" | "debug":null | "other":[{"a":1}]
"parentId":12 | "parentId":"0" | "parentId":"00b" | "parentId":"" | "parentId":"C" | "parentId":"12345678901234567"
"timestamp":"15" | "timestamp":1.5e3 | "timestamp":"1.0" | "timestamp":1.5 | "timestamp":-1,"duration":0 | "timestamp":"now"
"localEndpoint":{} | "localEndpoint":{"serviceName":5,"port":"80"} | "localEndpoint":{"port":-1,"ipv4":"host","serviceName":"A"}
"localEndpoint":{"port":65536} | "localEndpoint":{"ipv6":"::ffff:10.0.0.1"} | "localEndpoint":{"ipv4":"2001:db8::1","other":1}
"localEndpoint":"a" | "annotations":[{"timestamp":2,"value":5},{"timestamp":"1","value":"a"},{"timestamp":1,"value":"a"}]
"annotations":null | "annotations":[{"value":"a"}] | "annotations":[{"timestamp":1}] | "annotations":[null]
"""


def zipkin() -> None:
    """Compares with Zipkin's decoder. Where it puts another character in place of a broken one, only the status counts."""
    broken = [rb'"name":"\ud83d"', b'"name":"\xff"']
    fields = [*re.split(rb"\n| \| ", FIELDS.strip()), b'"tags":{"sql":"a\n\tb"}', *broken]
    bodies = [b'[{"traceId":"%x","id":"b",%s}]' % (number, field) for number, field in enumerate(fields, 1)]
    lines = b"".join(base64.b64encode(body) + b"\n" for body in bodies)
    decoder = [*JAVA, "-cp", f"{INSTALLED}/classes:{INSTALLED}/lib/zipkin.jar", "Decoder"]
    decoded = subprocess.run(decoder, input=lines, capture_output=True, check=True).stdout.splitlines()
    different = []
    for number, (field, body, line) in enumerate(zip(fields, bodies, decoded, strict=True), 1):
        is_accepted = requests.post(f"http://{http(2)}/zipkin/api/v2/spans", body, timeout=60).ok
        found = get(1, f"trace/{number:x}").json() if is_accepted else None
        wanted = json.loads(base64.b64decode(line)) if line else None
        if found != wanted and not (field in broken and found and wanted):
            different.append((field, found, wanted))
    expect(f"{len(bodies)} bodies are read as by Zipkin, which refuses {decoded.count(b'')}", different, [])


def restart() -> None:
    before = get(1, "traces?serviceName=kiosk").json()
    stop("node-3")
    partial = get(1, "traces?serviceName=kiosk")
    expect("without node 3, its spans are missing", chain(partial.json()[0]), ["kiosk", "relay"])
    expect("the answer says so", partial.headers.get("warning"), '299 - "spans may be missing: node 3 does not answer"')
    with max((WORK / "3/traces").iterdir()).open("ab") as newest:
        newest.write(b"\x40\0\0\0torn")
    stop("node-1")
    stop("node-2")
    for node in (1, 2, 3):
        start_node(node)
    eventually("the trace outlives the kill of all nodes, and a torn file", lambda: get(1, "traces?serviceName=kiosk").json(), before)


def main() -> None:
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir()
    for node in (1, 2, 3):
        start_node(node)
    for node in (1, 2, 3):
        eventually(f"node {node} is ready", lambda n=node: requests.get(f"http://{http(n)}/health/ready", timeout=60).status_code, 200)
    first_admin = [MUSTER, "user", "first-admin", f"--server={http(1)}"]
    subprocess.run(first_admin, input=LOGIN[1].encode(), env={"HOME": str(WORK)}, check=True)
    for node in (1, 2, 3):
        eventually(f"node {node} knows the user", lambda n=node: get(n, "services").status_code, 200)
    skywalking()
    headers = {"authorization": BASIC}
    opentelemetry("otlp-http", HttpExporter(f"http://{http(1)}/v1/traces", headers=headers, timeout=60))
    opentelemetry("otlp-grpc", GrpcExporter(rpc(1), insecure=True, headers=headers, timeout=60))
    opentelemetry("otlp-gzip", GrpcExporter(rpc(3), insecure=True, headers=headers, timeout=60, compression=grpc.Compression.Gzip))
    refusals()
    restart()
    zipkin()


try:
    main()
finally:
    for process in list(running):
        stop(process)
