#!/usr/bin/env python3
"""Runs each library with its recipe from docs/guide/tls.md on the reference deployment, through nginx and at a node.

An application prints the configuration tls.properties, registers, and prints `found itself` when its subscription has the instance. The
nodes accept only TLS, and a capture of the applications' packets must have neither the password nor the content.
"""

import argparse
import base64
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "testkit"))
from isolation import contain
from reference import PORT, PROXY_NAME, Reference, reference
from testkit import eventually, kill, poll, start

CACHE = HERE.parent / ".cache"
GUIDE = (HERE.parents[2] / "docs/guide/tls.md").read_text()
USER, PASSWORD, CONTENT = "shop", "only4tests4tls", "greeting=unseen"
INSTALLED = "java java2 spring dubbo go go2 python python-1.0 python-2 python-3 node rust-recipe eureka-spring eureka-python eureka-node"
CAPTURE = """
import socket, sys
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as packets, open(sys.argv[1], "wb", buffering=0) as file:
    while True:
        packet, (interface, *_) = packets.recvfrom(65536)
        if interface != "lo":
            file.write(packet)
"""


def recipe(heading: str, language: str, number: int = 0) -> str:
    section = GUIDE.split(f"### {heading}", 1)[1].split("\n##", 1)[0]
    return re.findall(rf"^```{language}\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[number]


def source(name: str, lines: str = "") -> str:
    return (HERE / name).read_text().replace("RECIPE", lines)


@dataclass
class App:
    files: dict[str, str]
    # For a shell in the folder with these files and ca.crt.
    script: str
    reads_config: bool = True


def java(libraries: str, name: str, files: dict[str, str] | None = None, before: str | None = None) -> App:
    script = f"{before or recipe('Java', 'sh')}javac -proc:none -cp '{CACHE}/{libraries}/lib/*' {name}.java\n"
    script += f"exec java -XX:TieredStopAtLevel=1 -Duser.home=. -cp '.:{CACHE}/{libraries}/lib/*' {name}"
    return App({f"{name}.java": source(f"{name}.java")} | (files or {}), script, before is None)


def spring_alibaba() -> App:
    login = [f"spring.cloud.nacos.{part}.{key}" for part in ("discovery", "config") for key in ("username=USER", "password=PASSWORD")]
    own = ["spring.application.name=SERVICE", "server.port=18080", "spring.config.import=nacos:tls.properties", *login]
    return java("spring-gateway", "SpringApp", {"application.properties": recipe("Java", "properties") + "\n".join(own)})


def spring_eureka() -> App:
    own = "spring.application.name=SERVICE\nserver.port=18080\neureka.client.registry-fetch-interval-seconds=1"
    return java("eureka-spring", "SpringApp", {"application.properties": recipe("Eureka", "properties") + own}, recipe("Eureka", "sh"))


def dubbo() -> App:
    own = ["application.name=SERVICE", "application.qos-enable=false", "registry.username=USER", "registry.password=PASSWORD"]
    own += ["json-framework.prefer=fastjson2", "provider.timeout=30000"]
    app = java("dubbo/3.3", "DubboApp", {"dubbo.properties": recipe("Java", "properties", 1) + "\n".join(f"dubbo.{line}" for line in own)})
    return App(app.files, app.script.replace("exec java", "exec java -Ddubbo.json-framework.prefer=fastjson2"))


def go(module: str) -> App:
    program, before = source("app.go.txt", recipe("Go", "go")), ""
    if module == "go":
        program = re.sub(r".*WithTLS.*\n", "", program.replace("/v2/", "/")).replace("model.Instance", "model.SubscribeService")
        before = "export SSL_CERT_FILE=ca.crt\n"
    files = {"main.go": program} | {name: (HERE.parent / module / name).read_text() for name in ("go.mod", "go.sum")}
    return App(files, f"{before}GOPATH={CACHE}/go GOCACHE={CACHE}/go/build GOPROXY=off GOTOOLCHAIN=local go build -o app .\nexec ./app")


def python(environment: str, name: str, before: str = "", reads_config: bool = True) -> App:
    return App({"app.py": source(name, recipe("Python", "python"))}, f"{before}exec {CACHE}/{environment}/bin/python -u app.py", reads_config)


def node(modules: str, name: str, reads_config: bool = True) -> App:
    script = f"{recipe('Node', 'sh')}NODE_PATH={CACHE}/{modules}/node_modules exec node app.js"
    return App({"app.js": source(name, recipe("Node", "js"))}, script, reads_config)


def rust() -> App:
    variables = recipe("Rust", "sh").splitlines()[1]
    return App({}, f"{variables}\nexec {CACHE}/rust/debug/examples/recipe registry.example:443 USER PASSWORD SERVICE")


def curl() -> App:
    call = "curl -sS 'https://registry.example:443/nacos/v1/{}&username=USER&password=PASSWORD'"
    script = recipe("curl", "sh") + call.format("cs/configs?dataId=tls.properties&group=DEFAULT_GROUP") + "\n"
    script += call.format("ns/instance?serviceName=SERVICE&ip=127.0.0.1&port=1") + " -X POST\n"
    return App({}, script + f"until {call.format('ns/instance/list?serviceName=SERVICE')} | grep 127.0.0.1; do sleep 1; done; echo found itself")


APPS: dict[str, Callable[[], App]] = {
    "java-1.4": lambda: java("java", "App"),
    "java-2.4": lambda: java("java2/2.4.3", "App"),
    "java-3": lambda: java("java2/3", "App"),
    "spring": spring_alibaba,
    "dubbo": dubbo,
    "go-1": lambda: go("go"),
    "go-2": lambda: go("go2"),
    "python-0.1": lambda: python("python-0.1", "old.py.txt"),
    "python-1.0": lambda: python("python-1.0", "old.py.txt"),
    "python-2": lambda: python("python-2", "app.py.txt", recipe("Python", "sh")),
    "python-3": lambda: python("python-3", "app.py.txt", recipe("Python", "sh")),
    "node": lambda: node("node", "app.js.txt"),
    "rust": rust,
    "curl": curl,
    "eureka-spring": spring_eureka,
    "eureka-python": lambda: python("eureka-python", "eureka.py.txt", "export SSL_CERT_FILE=ca.crt\n", reads_config=False),
    "eureka-node": lambda: node("eureka-node", "eureka.js.txt", reads_config=False),
}


def launch(deployment: Reference, service: str, app: App, host: str, port: int) -> subprocess.Popen[bytes] | None:
    """Returns the running application, if it has done its work."""

    def filled(text: str) -> str:
        text = text.replace("registry.example:443", f"{host}:{port}").replace('"registry.example", 443', f'"{host}", {port}')
        return re.sub(r"\b(USER|PASSWORD|SERVICE)\b", lambda word: {"USER": USER, "PASSWORD": PASSWORD, "SERVICE": service}[word[0]], text)

    folder = deployment.clients.folder / service
    folder.mkdir()
    shutil.copy(deployment.written / "ca.crt", folder)
    for name, text in app.files.items():
        (folder / name).write_text(filled(text))
    log, environment = folder / "output", {"PATH": os.environ["PATH"], "HOME": str(folder)}
    process = start(deployment.clients.inside("sh", "-ec", filled(app.script)), log, cwd=folder, env=environment)
    wanted = ["found itself", CONTENT if app.reads_config else ""]

    def has_printed() -> bool:
        return all(part in log.read_text(errors="replace") for part in wanted)

    poll(True, lambda: has_printed() or process.poll() is not None)
    if has_printed():
        return process
    kill(process)
    print(log.read_text(errors="replace")[-3000:])
    return None


def prepare(deployment: Reference) -> None:
    deployment.names.give_host_name_to(deployment.clients)
    deployment.muster("user", "create", USER, typed=PASSWORD)
    deployment.muster("role", "add", "applications", USER)
    deployment.muster("permission", "add", "applications", "public:*:*", "rw")
    for name in ("tls.properties", "dubbo/dubbo.properties"):
        deployment.muster("config", "set", name, "--content", CONTENT)


def accept_only_tls(deployment: Reference) -> None:
    tls = [f"--ca={deployment.written}/ca.crt", f"--token={deployment.token}"]
    for member in deployment.nodes:
        settings = member.machine.folder / "muster.toml"
        settings.write_text(re.sub(r".*plaintext_too.*\n", "", settings.read_text()))
        member.stop()
        member.start()
        status = deployment.clients.inside(deployment.program, "service", "list", f"--server=https://{member.name}:{PORT}", *tls)
        eventually("the node serves", lambda command=status: subprocess.run(command, capture_output=True, check=False).returncode == 0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    parser.add_argument("only", nargs="*", choices=list(APPS), help="only these libraries")
    given = parser.parse_args()
    subprocess.run([HERE.parent / "install.sh", *INSTALLED.split()], check=True)
    contain()
    with reference(given.muster) as deployment:
        prepare(deployment)
        accept_only_tls(deployment)
        packets = deployment.clients.folder / "packets"
        deployment.network.launch(deployment.clients, [sys.executable, "-c", CAPTURE, packets])
        eventually("the capture runs", packets.exists)
        secrets = [PASSWORD.encode(), CONTENT.encode(), base64.b64encode(f"{USER}:{PASSWORD}".encode()), b"eyJhbGci"]
        failed = []
        for name in given.only or APPS:
            for way, host, port in (("nginx", PROXY_NAME, 443), ("node", deployment.nodes[0].name, PORT)):
                before = packets.stat().st_size
                process = launch(deployment, f"{name.replace('.', '')}-{way}", APPS[name](), host, port)
                if process:
                    kill(process)
                is_good = process is not None and not any(secret in packets.read_bytes()[before:] for secret in secrets)
                print("ok    " if is_good else "FAILED", name, "at", way, flush=True)
                failed += [] if is_good else [f"{name} at {way}"]

        plain = deployment.clients.inside("curl", "-s", f"http://{PROXY_NAME}:{PORT}/nacos/v1/auth/login", "-d", f"username={USER}&password={PASSWORD}")
        refusal = subprocess.run(plain, capture_output=True, text=True, check=True).stdout
        assert "accepts only TLS" in refusal, refusal
        eventually("the capture has the password of a client without TLS", lambda: secrets[0] in packets.read_bytes())
    sys.exit(f"these have failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
