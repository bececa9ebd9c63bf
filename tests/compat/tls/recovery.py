#!/usr/bin/env python3
"""Loses all nodes of the reference deployment, and follows docs/operations/backups.md while applications with TLS keep running."""

import argparse
import json
import shutil
import subprocess
import time
from pathlib import Path

from run import APPS, CONTENT, HERE, INSTALLED, launch, prepare

# isort: split
from isolation import contain
from reference import ADMIN, PROXY_NAME, Reference, reference
from testkit import eventually, kill

LIBRARIES = ["java-1.4", "java-3", "go-2", "python-3"]
# Each library tries the empty cluster several times in this time.
WAIT_SECONDS = 20


def service_of(library: str) -> str:
    return library.replace(".", "")


def local_copies(deployment: Reference) -> set[Path]:
    files = (file for library in LIBRARIES for file in (deployment.clients.folder / service_of(library)).rglob("*tls.properties*"))
    return {file for file in files if file.is_file() and CONTENT in file.read_text()}


def missing(deployment: Reference) -> list[str]:
    def is_listed(library: str) -> bool:
        answer = deployment.request(deployment.nginx.machine, "GET", f"/nacos/v1/ns/instance/list?serviceName={service_of(library)}")
        return answer.status == 200 and bool(json.loads(answer.text)["hosts"])

    return [library for library in LIBRARIES if not is_listed(library)]


def logs_in(deployment: Reference) -> bool:
    command = deployment.clients.inside(deployment.program, "login", ADMIN)
    return subprocess.run(command, input=deployment.password(), env=deployment.environment, text=True, capture_output=True, check=False).returncode == 0


def replace_machines(deployment: Reference) -> None:
    for node in deployment.nodes:
        node.kill()
        shutil.rmtree(node.machine.folder / "data")
    deployment.muster("cluster", "init", *(node.name for node in deployment.nodes), f"--out={deployment.written}", "--recover")
    for number, node in enumerate(deployment.nodes, len(deployment.nodes) + 1):
        shutil.copytree(deployment.written / f"node-{number}", node.machine.folder, dirs_exist_ok=True)
        node.start()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    given = parser.parse_args()
    subprocess.run([HERE.parent / "install.sh", *INSTALLED.split()], check=True)
    contain()
    with reference(given.muster) as deployment:
        prepare(deployment)
        apps = [launch(deployment, service_of(library), APPS[library](), PROXY_NAME, 443) for library in LIBRARIES]
        running = [app for app in apps if app]
        assert len(running) == len(LIBRARIES) and not missing(deployment)
        backup, key = deployment.clients.folder / "backup", f"--key={deployment.written}/backup.key"
        deployment.muster("snapshot", "save", backup, key)
        copies = local_copies(deployment)
        assert len(copies) >= len(LIBRARIES), copies

        replace_machines(deployment)
        eventually("the new cluster has its administrator", lambda: logs_in(deployment), pause_s=1)
        time.sleep(WAIT_SECONDS)
        read = deployment.request(deployment.nginx.machine, "GET", "/nacos/v1/cs/configs?dataId=tls.properties&group=DEFAULT_GROUP")
        assert read.status == 503, read
        deployment.muster("snapshot", "restore", backup, key)

        restored = time.monotonic()
        eventually("all applications have registered again", lambda: not missing(deployment))
        print(f"all applications are listed {time.monotonic() - restored:.1f} s after the restore")
        assert local_copies(deployment) == copies and all(app.poll() is None for app in running)
        for app in running:
            kill(app)


if __name__ == "__main__":
    main()
