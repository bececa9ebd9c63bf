#!/usr/bin/env python3
"""Runs a command on a machine of a deployment that `run.py --leave` has left standing: on MACHINE COMMAND..."""

import json
import os
import socket
import sys
from pathlib import Path


def main() -> None:
    called = Path(sys.argv[0])
    # On a machine, this program is also its `systemctl` and `journalctl`.
    words = sys.argv[1:] if called.name == "on" else [os.environ["MACHINE"], called.name, *sys.argv[1:]]
    if len(words) < 2:
        sys.exit(__doc__)
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(str(called.parent / "socket"))
        server.sendall(json.dumps(words).encode() + b"\n")
        status, output = json.load(server.makefile())
    print(output, end="")
    sys.exit(status)


if __name__ == "__main__":
    main()
