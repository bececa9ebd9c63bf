"""Starts the real servers and muster, each on loopback and with a folder of its own."""

import base64
import contextlib
import os
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from testkit import READY_PATH, Server, eventually, free_port, node_arguments

COMPAT = Path(__file__).resolve().parent.parent
# A server that runs for a minute is faster without the optimising compiler.
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
# Both servers of a comparison with logins sign tokens with this key.
TOKEN_KEY = b"only-for-tests-on-loopback-only-for-tests"
ADMIN_PASSWORD = "nacos"


@contextlib.contextmanager
def running(command: list[str | Path], port: int, ready_path: str, folder: Path) -> Iterator[int]:
    """Runs a server until the block ends."""
    server = Server(command, port, folder, ready_path)
    try:
        server.wait()
        yield port
    finally:
        server.kill()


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
def muster(program: Path, has_logins: bool, folder: Path, settings: Sequence[str] = ()) -> Iterator[int]:
    port = free_port()
    command: list[str | Path] = [program, *node_arguments(f"127.0.0.1:{port}", "data")]
    command += [f"--set={setting}" for setting in settings]
    if has_logins:
        key = folder.with_suffix(".key")
        key.parent.mkdir(parents=True, exist_ok=True)
        key.write_bytes(base64.b64encode(TOKEN_KEY))
        command += ["--set", "access.mode=enforced", "--set", f"access.token_secret_file={key}"]
    with running(command, port, READY_PATH, folder):
        if has_logins:
            create_admin(program, port, folder / "data/bootstrap-token")
        yield port


def create_admin(program: Path, port: int, token: Path) -> None:
    # The node writes the token a moment after it is ready.
    eventually("a bootstrap token", lambda: token.exists() and token.read_text())
    command: list[str | Path] = [program, "user", "first-admin", "--bootstrap-token", token, "--server", f"127.0.0.1:{port}"]
    subprocess.run(command, input=ADMIN_PASSWORD, text=True, check=True, capture_output=True)
