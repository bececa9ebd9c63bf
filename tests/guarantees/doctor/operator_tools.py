"""What an operator does on the reference deployment: edit settings, restart nodes, and read `muster doctor`."""

import html
import re
import shutil
import subprocess
import time
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from network import Machine
from reference import ADMIN, PORT, Node, Reference
from testkit import WAIT_SECONDS, eventually, send

# The problems that `doctor` rightly finds on a busy machine, as in `exit_code` of the testkit.
OF_LOAD = re.compile("gets too little CPU time|400 ms for a sync|for packet loss")


@dataclass(frozen=True)
class Diagnosis:
    findings: list[str]
    output: str
    status: int
    seconds: float

    def real_findings(self) -> list[str]:
        return [finding for finding in self.findings if not OF_LOAD.search(finding)]

    def is_overloaded(self) -> bool:
        """The machine of the test is so busy that the cluster can really lose its leader."""
        return len(self.real_findings()) < len(self.findings)

    def is_clear(self) -> bool:
        return self.status == 0 or bool(self.findings) and not self.real_findings()


def doctor(deployment: Reference, *words: object, machine: Machine | None = None) -> Diagnosis:
    # The rig itself calls the nodes without TLS.
    waived = ["--waive=tls"] if "--production" in words else []
    command = (machine or deployment.clients).inside(deployment.program, "doctor", *words, *waived)
    begun = time.monotonic()
    ended = subprocess.run(command, env=deployment.environment, text=True, capture_output=True, timeout=WAIT_SECONDS, check=False)
    findings = [line.removeprefix("- ") for line in ended.stdout.splitlines() if line.startswith("- ")]
    return Diagnosis(findings, ended.stdout + ended.stderr, ended.returncode, time.monotonic() - begun)


def console_findings(deployment: Reference, node: Node) -> list[str]:
    """Returns the findings on the page Nodes, which has none while the node examines the cluster."""
    page = send(PORT, "GET", "/nacos/ui/nodes", {"Cookie": f"muster_session={deployment.token}"}, ip=node.machine.ip)
    assert page.status == 200, page
    listed = re.search(r'id="findings"><ol.*?</ol>', page.text)
    return [html.unescape(item) for item in re.findall("<li>(.*?)</li>", listed[0])] if listed else []


def addresses(deployment: Reference, scheme: str = "") -> str:
    return ",".join(f"{scheme}{node.name}:{PORT}" for node in deployment.nodes)


def settings_of(node: Node) -> Path:
    return node.machine.folder / "muster.toml"


def edit(node: Node, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, settings_of(node).read_text(), count=1, flags=re.MULTILINE)
    assert count, f"the settings of {node.name} lack {pattern}"
    settings_of(node).write_text(text)


def copy_files(deployment: Reference, node: Node) -> None:
    """Gives a node the files of `init` again."""
    shutil.copytree(deployment.written / node.machine.name, node.machine.folder, dirs_exist_ok=True)


def restart(node: Node) -> None:
    if node.is_running():
        node.stop()
    node.start()


def wipe(node: Node) -> None:
    if node.is_running():
        node.kill()
    shutil.rmtree(node.machine.folder / "data", ignore_errors=True)
    # Beside them, a new cluster would wait for a restore.
    for backups in node.machine.folder.parent.glob(f"backups/{node.machine.name}-*"):
        shutil.rmtree(backups)


def log_in(deployment: Reference, servers: str) -> None:
    """For a new cluster, which knows no earlier token."""
    command = deployment.clients.inside(deployment.program, "login", ADMIN, "--server", ",".join(f"http://{it}" for it in servers.split(",")))

    def succeeds() -> bool:
        return subprocess.run(command, input=deployment.password(), env=deployment.environment, text=True, capture_output=True, check=False).returncode == 0

    eventually("the login succeeds", succeeds, pause_s=1)


def run_commands(deployment: Reference, finding: str, *words: str) -> None:
    """Runs the commands that a finding quotes."""
    commands = re.findall("`muster (.*?)`", finding)
    assert commands, finding
    for command in commands:
        deployment.muster(*command.split(), *words)


def issue(deployment: Reference, folder: Path, stem: str, name: str, days: int) -> None:
    """Replaces the certificate `stem`.crt by one of the same authority that ends in `days`."""
    end = datetime.now(UTC) + timedelta(days=days)
    authority = ["-CA", deployment.written / "ca.crt", "-CAkey", deployment.written / "ca.key"]
    extensions = ["-addext", f"subjectAltName=DNS:{name}", "-addext", "basicConstraints=CA:FALSE"]
    files = ["-key", folder / f"{stem}.key", "-out", folder / f"{stem}.crt"]
    command = ["faketime", f"{end - timedelta(days=100):%Y-%m-%d %H:%M:%S}", "openssl", "req", "-x509", "-days", 100, "-subj", f"/CN={name}"]
    subprocess.run([str(word) for word in (*command, *authority, *extensions, *files)], check=True, capture_output=True)
