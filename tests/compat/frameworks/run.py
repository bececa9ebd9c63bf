#!/usr/bin/env python3
"""Runs Sentinel and the Nacos modules of Seata against one node. Needs a JDK and Maven."""

import argparse
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "compare"))
import servers


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=Path, help="the program")
    program = parser.parse_args().muster.resolve()
    servers.install("frameworks")
    installed = servers.COMPAT / ".cache/frameworks"
    with tempfile.TemporaryDirectory() as folder, servers.muster(program, False, Path(folder, "node")) as port:
        Path(folder, "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
        java = ["java", *servers.JAVA_OPTIONS, "-Duser.home=.", "-Djdk.net.hosts.file=hosts", "-cp", f"{installed}/classes:{installed}/lib/*"]
        subprocess.run([*java, "Frameworks", f"127.0.0.1:{port}"], cwd=folder, check=True, timeout=600)


if __name__ == "__main__":
    main()
