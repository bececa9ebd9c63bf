#!/usr/bin/env python3
"""A cluster stays whole while its members replace their connections without DNS. They do so after ten minutes, so this takes twelve."""

import argparse
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
from isolation import contain
from reference import Node, reference
from testkit import eventually

SECONDS = 11.5 * 60
PEER_PORT = 9849
ESTABLISHED = "01"


def incoming_connections(node: Node) -> set[str]:
    """Returns the far ends of the connections that other members have opened."""
    rows = [line.split() for line in Path(f"/proc/{node.machine.pid}/net/tcp").read_text().splitlines()[1:]]
    return {far for _, near, far, state, *_ in rows if near.endswith(f":{PEER_PORT:04X}") and state == ESTABLISHED}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    parser.add_argument("--dead", type=int, choices=(1, 2), default=2, help="how many of the two name servers hang")
    given = parser.parse_args()
    contain()
    with reference(given.muster) as deployment:
        nodes = deployment.nodes
        losses = [node.log().count("member lost") for node in nodes]
        old = [incoming_connections(node) for node in nodes]
        for server in deployment.names.servers[: given.dead]:
            server.pause()
        time.sleep(SECONDS)
        ready = [node.is_ready() for node in nodes]
        assert all(ready), f"ready with a majority: {ready}"
        assert losses == [node.log().count("member lost") for node in nodes], "a member was lost"
        for node, before in zip(nodes, old, strict=True):
            assert incoming_connections(node) - before, f"{node.name} has no new connection"
            write = f"dataId={node.machine.name}&group=G&content=1"
            eventually("a write", lambda node=node, write=write: deployment.request(node.machine, "POST", "/nacos/v1/cs/configs", write).status == 200)
    print("the cluster has stayed whole")


if __name__ == "__main__":
    main()
