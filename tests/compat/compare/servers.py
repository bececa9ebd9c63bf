"""Starts the real servers and muster, each on loopback and with a folder of its own."""

import base64
import contextlib
import http.client
import os
import random
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from answers import Answer

COMPAT = Path(__file__).resolve().parent.parent
# A server that runs for a minute is faster without the optimising compiler.
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
READY_WITHIN_S = 300
# Nacos and muster derive other ports from their main port.
PORT_OFFSETS = (-1000, 0, 1000, 1001)
# Both servers of a comparison with logins sign tokens with this key.
TOKEN_KEY = b"only-for-tests-on-loopback-only-for-tests"
ADMIN_PASSWORD = "nacos"


def send(port: int, method: str, path: str, headers: dict[str, str] | None = None, body: str | None = None) -> Answer:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request(method, path, body.encode() if body else None, headers or {})
        response = connection.getresponse()
        return Answer(response.status, response.read().decode(errors="replace"))


def free_port() -> int:
    """Returns a port below those that the system gives to outgoing connections."""
    while True:
        port = random.randrange(12000, 30000)
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            for offset in PORT_OFFSETS:
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", port + offset))
            return port


@contextlib.contextmanager
def running(command: list[str | Path], port: int, ready_path: str, folder: Path) -> Iterator[int]:
    """Runs a server until the block ends. It is ready when it answers `ready_path` without a failure of its own."""
    folder.mkdir(parents=True)
    log = folder / "output.log"
    with log.open("w") as output:
        process = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    try:
        deadline = time.monotonic() + READY_WITHIN_S
        while not is_ready(port, ready_path):
            if process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"a server has not started, see {log}")
            time.sleep(0.3)
        yield port
    finally:
        process.kill()
        process.wait()


def is_ready(port: int, path: str) -> bool:
    try:
        return send(port, "GET", path).status < 500
    except OSError:
        return False


def install(name: str) -> None:
    subprocess.run([COMPAT / "install.sh", name], check=True)


def nacos(version: str, has_logins: bool, folder: Path) -> contextlib.AbstractContextManager[int]:
    install(f"nacos-{version}")
    port = free_port()
    command: list[str | Path] = [COMPAT / "nacos/server.sh", version, str(port), folder, *JAVA_OPTIONS]
    if has_logins:
        key = base64.b64encode(TOKEN_KEY).decode()
        settings = ["enabled=true", "admin.enabled=true", f"plugin.nacos.token.secret.key={key}", "caching.enabled=false"]
        command += [f"-Dnacos.core.auth.{setting}" for setting in settings]
    return running(command, port, "/nacos/v1/ns/instance/list?serviceName=ready", folder)


def eureka(folder: Path) -> contextlib.AbstractContextManager[int]:
    install("eureka-server-only")
    port, installed = free_port(), COMPAT / ".cache/eureka-server"
    security = "org.springframework.boot.autoconfigure.security.servlet"
    logins = [f"{security}.{name}AutoConfiguration" for name in ("Security", "SecurityFilter", "UserDetailsService")]
    logins.append("org.springframework.boot.actuate.autoconfigure.security.servlet.ManagementWebSecurityAutoConfiguration")
    settings = [
        "server.address=127.0.0.1",
        f"server.port={port}",
        f"spring.autoconfigure.exclude={','.join(logins)}",
        "management.endpoints.web.exposure.include=health,info",
        "management.endpoint.health.probes.enabled=true",
        "eureka.client.register-with-eureka=false",
        "eureka.client.fetch-registry=false",
        # Its only peer is itself, so it replicates to nobody.
        "eureka.instance.hostname=localhost",
        f"eureka.client.service-url.defaultZone=http://localhost:{port}/eureka/",
        # Otherwise it shows a change after up to 30 s.
        "eureka.server.use-read-only-response-cache=false",
    ]
    classes = f"{installed}/classes{os.pathsep}{installed}/lib/*"
    command: list[str | Path] = ["java", *JAVA_OPTIONS, "-cp", classes, "compat.EurekaServer"]
    return running(command + [f"--{setting}" for setting in settings], port, "/actuator/health", folder)


@contextlib.contextmanager
def muster(program: Path, has_logins: bool, folder: Path) -> Iterator[int]:
    port = free_port()
    command: list[str | Path] = [program, "server", "--listen", f"127.0.0.1:{port}", "--data-dir", "data"]
    if has_logins:
        key = folder.with_suffix(".key")
        key.parent.mkdir(parents=True, exist_ok=True)
        key.write_bytes(base64.b64encode(TOKEN_KEY))
        command += ["--set", "access.mode=enforced", "--set", f"access.token_secret_file={key}"]
    with running(command, port, "/health/ready", folder):
        if has_logins:
            create_admin(program, port, folder / "data/bootstrap-token")
        yield port


def create_admin(program: Path, port: int, token: Path) -> None:
    # The node writes the token a moment after it is ready.
    deadline = time.monotonic() + READY_WITHIN_S
    while not (token.exists() and token.read_text()) and time.monotonic() < deadline:
        time.sleep(0.1)
    command: list[str | Path] = [program, "user", "first-admin", "--bootstrap-token", token, "--server", f"127.0.0.1:{port}"]
    subprocess.run(command, input=ADMIN_PASSWORD, text=True, check=True, capture_output=True)
