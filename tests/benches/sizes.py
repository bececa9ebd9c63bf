#!/usr/bin/env python3
"""Prints the CPU time of each reading route, page and command, in a registry of a usual size and in one that is ten times as large.

The routes are those of tests/interfaces/api/src/recorded.txt, and the commands those of docs/reference/command-reference.md. Both files
are generated, so a new route or command is included by itself.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import urlencode

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/testkit"))

from testkit import LONG_LEASE, Server, free_port, node_arguments

# The usual size. Each service has ten ephemeral instances, and every third one has a persistent twin.
SERVICES, CONFIGS, USERS, PERMISSIONS, TRACES = 500, 300, 50, 100, 1_000
# A call is repeated for this long.
MEASURED_S = 0.1
# Until then, Eureka's delta is the whole registry.
EUREKA_WARM_UP_S = 121
PASSWORD = "secret"
ARGON2_OF_PASSWORD = "$argon2id$v=19$m=12288,t=3,p=1$MDEyMzQ1Njc4OWFiY2RlZg$iVMj1ropFCuF4Cj/IlnA+ZNhAh5CbhXPw5IC3Jwq+wY"
BCRYPT_OF_NOTHING = "$2a$10$" + "." * 53
# These users read Eureka's lists. They are more than the lists that a node keeps.
APPLICATIONS = 40

SERVICE, HOST, CONFIG = "app-7-svc", "127.1.7.1", "app-7.yaml"
VALUES = {
    "address": f"{HOST}:8080", "addresses": f"{HOST}:8080", "app": SERVICE.upper(), "clientId": f"{HOST}:8080#true", "clusterName": "DEFAULT",
    "dataId": CONFIG, "group": "DEFAULT_GROUP", "groupName": "DEFAULT_GROUP", "host": HOST, "ip": HOST, "kind": "ephemeral", "name": SERVICE,
    "namespaceId": "public", "pageNo": "1", "pageSize": "20", "port": "8080", "role": "role-1", "service": SERVICE, "serviceName": SERVICE,
    "username": "user-1", "version": "1", "vip": SERVICE, "id": CONFIG,
}  # fmt: skip
# The arguments of the commands that need some.
ARGUMENTS = {
    "<SERVICE>": SERVICE, "<ADDRESS>": f"{HOST}:8080", "<HOST>": HOST, "<ID>": CONFIG, "<FILE>": "backup", "<TARGET>": "exported",
    "config compare": "--to-namespace=other",
    "config clone": "--to-namespace=other --policy=add-keys --dry-run",
    "config import": "exported --policy=overwrite --dry-run",
    "config diff": f"{CONFIG} --file=exported/DEFAULT_GROUP/{CONFIG}",
}  # fmt: skip
# They change something, need another server, or do not end.
LEFT_OUT_COMMANDS = re.compile(
    r"^(server|dev|key|migrate|site|context|import|completion|man)\b|\b(watch|edit|log(in|out)|(de)?register|drain|set|(en|dis)able|reset"
    r"|rollback|rollout|promote|end|delete|(un)?protect|approve|reject|withdraw|create|update|secret|add|remove|init|balance|finish-upgrade"
    r"|transfer-leader|give-up-writes|first-admin|recover-admin|password|end-old-logins|rotate-key|access import|restore|dismiss|start-empty)$"
)
LEFT_OUT_ROUTES = re.compile(r"/muster/events$|/sign-in")


@dataclass
class Cost:
    cpu_ms: float
    # The bytes of the answer. `None` if the call has failed.
    size: int | None


class Registry:
    """A node with access control and the collector, and data of `scale` times the usual size."""

    def __init__(self, program: Path, scale: int, folder: Path) -> None:
        self.program, self.scale, self.folder, port = program, scale, folder, free_port()
        (folder / "password").write_text("only-for-benchmarks")
        settings = ["access.mode=enforced", f"access.first_admin_password_file={folder}/password", "collector.enabled=true"]
        self.server = Server([program, *node_arguments(f"127.0.0.1:{port}", "data", settings)], port, folder / "node")
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.environment = {"HOME": str(folder), "MUSTER_SERVER": f"http://127.0.0.1:{port}"}
        self.admin, self.idle_share, self.changes = "", 0.0, itertools.count()

    def send(self, method: str, path: str, token: str = "", body: str = "", content_type: str = "", encoding: str = "gzip") -> bytes | None:
        token = token or self.admin
        headers = {"Accept": "application/json", "Accept-Encoding": encoding, "Content-Type": content_type or "application/x-www-form-urlencoded"}
        headers |= {"Authorization": f"Bearer {token}", "Cookie": f"muster_session={token}"} if token else {}
        self.connection.request(method, path, body.encode(), headers)
        answer = self.connection.getresponse()
        content = answer.read()
        return content if answer.status == 200 or answer.status == 202 else None

    def post(self, path: str, method: str = "POST", /, **fields: object) -> bytes:
        answer = self.send(method, f"/nacos{path}", body=urlencode(fields))
        assert answer is not None, f"{path}: {fields}"
        return answer

    def log_in(self, user: str, password: str = PASSWORD) -> str:
        return str(json.loads(self.post("/v1/auth/login", username=user, password=password))["accessToken"])

    def command(self, *words: str, text: str = "") -> bytes | None:
        ran = subprocess.run([self.program, *words], input=text.encode(), env=self.environment, cwd=self.folder, capture_output=True, timeout=120, check=False)
        return ran.stdout if ran.returncode == 0 else None

    def fill(self) -> None:
        self.server.wait()
        while self.command("login", "nacos", text=(self.folder / "password").read_text()) is None:
            time.sleep(0.2)
        self.admin = self.log_in("nacos", (self.folder / "password").read_text())
        self.post("/v1/ns/operator/switches", "PUT", entry="healthCheckEnabled", value="false")
        for number in range(SERVICES * self.scale):
            metadata = json.dumps(LONG_LEASE | {"zone": f"z{number % 3}", "version": "1.4.2", "management.port": "9090"})
            for place in range(10):
                self.post("/v1/ns/instance", serviceName=f"app-{number}-svc", ip=f"127.{1 + number // 250}.{number % 250}.{place + 1}", port=8080, metadata=metadata)
            if number % 3 == 0:
                self.post("/v1/ns/instance", serviceName=f"db-{number}", ip=f"127.99.{number // 250}.{number % 250 + 1}", port=5432, ephemeral="false")
        for number, namespace in itertools.product(range(CONFIGS * self.scale // 2), ("public", "other")):
            self.post("/v1/cs/configs", tenant=namespace, group="DEFAULT_GROUP", dataId=f"app-{number}.yaml", content=yaml(number, namespace))
        for first in range(0, TRACES * self.scale, 100):
            spans = [span for number in range(first, first + 100) for span in trace(number)]
            assert self.send("POST", "/api/v2/spans", body=json.dumps(spans), content_type="application/json") is not None
        self.write_accounts()
        # Starts the registry of Eureka.
        self.send("GET", "/eureka/apps")

    def write_accounts(self) -> None:
        users = range(USERS * self.scale)
        hashes = (ARGON2_OF_PASSWORD if number <= APPLICATIONS else BCRYPT_OF_NOTHING for number in users)
        # The first user has many permissions. Each other one may read ten services.
        granted = [(user, service) for user in users for service in (range(user, user + 10) if user else range(PERMISSIONS * self.scale))]
        tables = {
            "users": ["username,password,enabled", *(f'user-{number},"{text}",1' for number, text in enumerate(hashes))],
            "roles": ["username,role", *(f"user-{number},role-{number}" for number in users)],
            "permissions": ["role,resource,action", *(f"role-{user},public:DEFAULT_GROUP:naming/app-{service}-svc,r" for user, service in granted)],
        }
        for name, lines in tables.items():
            (self.folder / f"{name}.csv").write_text("\n".join(lines))

    def change(self) -> None:
        self.post("/v1/ns/instance", serviceName=SERVICE, ip=HOST, port=8080, metadata=json.dumps(LONG_LEASE | {"turn": str(next(self.changes))}))

    def cpu_s(self) -> float:
        """The time of the node, with its ended threads, and that of all commands that have ended."""
        # The clock of another process, as `clock_getcpuclockid` makes it.
        node = time.clock_gettime((~self.server.process.pid << 3) | 2)
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return node + commands.ru_utime + commands.ru_stime

    def note_idle_time(self) -> None:
        before = self.cpu_s()
        time.sleep(2)
        self.idle_share = (self.cpu_s() - before) / 2

    def measure(self, call: Callable[[], bytes | None], is_repeated: bool = True) -> Cost:
        """A call that is repeated is made once before."""
        if is_repeated and call() is None:
            return Cost(0, None)
        before, begun, calls = self.cpu_s(), time.monotonic(), 1
        answer = call()
        while is_repeated and time.monotonic() < begun + MEASURED_S:
            answer, calls = call(), calls + 1
        idle = self.idle_share * (time.monotonic() - begun)
        return Cost(max(self.cpu_s() - before - idle, 0) * 1000 / calls, None if answer is None else len(answer))


def yaml(number: int, namespace: str) -> str:
    """Returns 2 KB. The namespace `other` has another host, and lacks a key."""
    head = f"spring:\n  datasource:\n    url: jdbc:mysql://{namespace}.example/app{number}\n    password: secret-{number}\n"
    sections = (f"section{one}:\n" + "".join(f"  some-setting-{key}: value-{number}-{key}\n" for key in range(8)) for one in range(8))
    return head + "".join(sections) + ("added: true\n" if namespace == "public" else "")


def trace(number: int) -> Iterator[dict[str, object]]:
    """Returns two calls in a row, each with the span of the client and that of the server."""
    now_us = int(time.time() * 1e6)
    for depth, (kind, service) in enumerate([("CLIENT", 0), ("SERVER", 1), ("CLIENT", 1), ("SERVER", 2)]):
        span: dict[str, object] = {"traceId": f"{number + 1:032x}", "id": f"{depth + 1:016x}", "kind": kind, "name": "get /orders"}
        span |= {"timestamp": now_us + depth, "duration": 1000, "localEndpoint": {"serviceName": f"app-{number % 50 + service}-svc"}}
        yield span | {"tags": {"http.path": f"/orders/{number}"}} | ({"parentId": f"{depth:016x}"} if depth else {})


def routes(registry: Registry) -> Iterator[tuple[str, str]]:
    """Returns the path of each route, and a request for it."""
    described = json.loads(registry.send("GET", "/nacos/openapi.json", encoding="identity") or "")["paths"]
    recorded = (ROOT / "tests/interfaces/api/src/recorded.txt").read_text()
    for path in dict.fromkeys(re.findall(r"^GET (\S+) \|", recorded, re.MULTILINE)):
        declared = described.get(path.removeprefix("/nacos"), {}).get("get")
        wanted = [it["name"] for it in declared.get("parameters", []) if it.get("required")] if declared else list(VALUES)
        values = VALUES | ({"id": f"{1:032x}"} if "trace" in path else {"id": f"{HOST}:{SERVICE}:8080"} if "eureka" in path else {})
        if not LEFT_OUT_ROUTES.search(path):
            yield path, re.sub(r"\{(\w+)\}", lambda it: values.get(it[1], "1"), path) + "?" + urlencode({name: values.get(name, "1") for name in wanted})  # noqa: B023


def commands() -> Iterator[tuple[str, list[str]]]:
    """Returns the name and the words of each command. Those that write a file come first."""
    sections = re.findall(r"^#+ muster (.+)\n((?:(?!#).*\n)*)", (ROOT / "docs/reference/command-reference.md").read_text(), re.MULTILINE)
    names = [name for name, _ in sections]
    for name, text in sorted(sections, key=lambda it: it[0] not in ("config export", "snapshot save")):
        if not LEFT_OUT_COMMANDS.search(name) and not any(other.startswith(f"{name} ") for other in names):
            required = " ".join(ARGUMENTS.get(it, it) for it in re.findall(r"^\| `(<\w+>)", text, re.MULTILINE))
            yield name, f"{name} {ARGUMENTS.get(name, required)}".split()


type Case = Callable[[Registry], Cost]


def of_user(path: str, users: range, registry: Registry) -> Cost:
    tokens = itertools.cycle([registry.log_in(f"user-{number}") for number in users])
    return registry.measure(lambda: registry.send("GET", path, next(tokens)))


def after_change(path: str, encoding: str, registry: Registry) -> Cost:
    registry.send("GET", path, encoding=encoding)
    registry.change()
    # A large registry reuses its lists for so long.
    time.sleep(5.1)
    return registry.measure(lambda: registry.send("GET", path, encoding=encoding), is_repeated=False)


def of_route(request: str, registry: Registry) -> Cost:
    return registry.measure(lambda: registry.send("GET", request))


def of_command(words: list[str], registry: Registry) -> Cost:
    return registry.measure(lambda: registry.command(*words), is_repeated=False)


def cases(usual: Registry) -> Iterator[tuple[str, Case]]:
    for name, words in commands():
        yield f"muster {name}", partial(of_command, words)
    for path, request in routes(usual):
        yield f"GET {path}", partial(of_route, request)
    for path in ("/nacos/v1/ns/service/list?pageNo=1&pageSize=20", "/nacos/v1/console/namespaces", "/nacos/ui/services"):
        yield f"GET {path.partition('?')[0]}, with many permissions", partial(of_user, path, range(1))
    for path, encoding in itertools.product(("/eureka/apps", "/nacos/prometheus"), ("gzip", "identity")):
        yield f"GET {path}, after a change, {encoding}", partial(after_change, path, encoding)
    yield "GET /eureka/apps/delta, with a user for each application", partial(of_user, "/eureka/apps/delta", range(1, APPLICATIONS + 1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="an optimised build of the program")
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for the names of the rows")
    given = parser.parse_args()
    with contextlib.ExitStack() as stack:
        registries = [Registry(given.muster, scale, Path(stack.enter_context(tempfile.TemporaryDirectory()))) for scale in (1, 10)]
        for registry in registries:
            stack.callback(registry.server.kill)
        for registry in registries:
            registry.fill()
        warm_at = time.monotonic() + EUREKA_WARM_UP_S
        for registry in registries:
            registry.note_idle_time()
        importing = ["access", "import", "users.csv", "roles.csv", "permissions.csv"]
        rows, failed = [("muster access import", [of_command(importing, registry) for registry in registries])], []
        for name, case in cases(registries[0]):
            if given.only.search(name):
                time.sleep(max(warm_at - time.monotonic(), 0) if "application" in name else 0)
                for registry in registries:
                    # A node closes a connection that is idle for long.
                    registry.connection.close()
                rows.append((name, [case(registry) for registry in registries]))
    print("| call | usual, CPU ms | ten times, CPU ms | ratio | ratio of the answers |\n| --- | ---: | ---: | ---: | ---: |")
    for name, (usual, large) in sorted(rows, key=lambda row: -row[1][1].cpu_ms):
        if usual.size is None or large.size is None:
            failed.append(name)
        else:
            print(f"| `{name}` | {usual.cpu_ms:.2f} | {large.cpu_ms:.2f} | {large.cpu_ms / max(usual.cpu_ms, 0.01):.1f} | {large.size / max(usual.size, 1):.1f} |")
    print("\nRefused with the example's parameters, and so not measured:", *failed, sep="\n  ")


if __name__ == "__main__":
    main()
