#!/usr/bin/env python3
"""Runs browser tests on the machine of the clients of a new reference deployment. They order faults by HTTP, at the address in $FAULTS."""

import argparse
import os
import shutil
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
from isolation import contain
from network import ROUTER
from reference import Node, Reference, reference


def start_node(deployment: Reference, member: str) -> None:
    """Writes the files of another node and starts it, which is all that comes before `muster cluster add`."""
    node = Node(deployment.network, deployment.add(f"node-{member}"), deployment.program)
    deployment.muster("cluster", "init", f"--out={deployment.written}", f"--add={node.name}")
    shutil.copytree(deployment.written / node.machine.name, node.machine.folder, dirs_exist_ok=True)
    node.start()


def serve_faults(deployment: Reference) -> str:
    """Answers `POST /kill/ID`, `POST /pause/ID`, `POST /start/ID` and `POST /restore` when that is done. Returns the address."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            match self.path.split("/")[1:]:
                case ["kill", member]:
                    deployment.nodes[int(member) - 1].kill()
                case ["pause", member]:
                    deployment.nodes[int(member) - 1].pause()
                case ["start", member]:
                    start_node(deployment, member)
                case ["restore"]:
                    deployment.restore()
                case _:
                    self.send_error(404)
                    return
            self.send_response_only(204)
            self.end_headers()

    server = HTTPServer((ROUTER, 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://{ROUTER}:{server.server_port}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    given = parser.parse_args()
    contain()
    with reference(given.muster) as deployment:
        environment = os.environ | deployment.environment | {"FAULTS": serve_faults(deployment)}
        status = subprocess.run(deployment.clients.inside(*given.command), env=environment, check=False).returncode
        if status:
            print(deployment.logs(), file=sys.stderr)
    sys.exit(status)


if __name__ == "__main__":
    main()
