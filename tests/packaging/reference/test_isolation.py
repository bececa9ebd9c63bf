"""Tests that run at once do not meet, and a test that is killed leaves nothing."""

import contextlib
import os
import socket
import subprocess
import sys
from pathlib import Path

import isolation
from case import ReferenceCase
from reference import PROXY_NAME

# Has the addresses and the folder of the deployment, and gives the name of nginx to another machine.
NEIGHBOUR = f"""
import contextlib, socket, sys
from isolation import SCRATCH, contain
from name_servers import NameServers
from network import Network

contain()
(SCRATCH / "reference").mkdir()
network = Network(SCRATCH / "reference", contextlib.ExitStack())
NameServers(network).publish("{PROXY_NAME}", network.add("other"))
print(socket.gethostbyname("{PROXY_NAME}"), flush=True)
sys.stdin.read()
"""


def processes_of_neighbour():
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        # A process that has ended has no command.
        with contextlib.suppress(OSError):
            if os.readlink(process / "ns/pid") != os.readlink("/proc/self/ns/pid") and (command := (process / "cmdline").read_text()):
                found.append(command.split("\0")[0])
    return found


class Isolation(ReferenceCase):
    def test_a_second_test_has_its_own_names_and_leaves_no_process_when_it_is_killed(self):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        neighbour = self.enterContext(subprocess.Popen([sys.executable, "-c", NEIGHBOUR], cwd=Path(isolation.__file__).parent, text=True, **pipes))
        self.assertEqual(neighbour.stdout.readline(), "10.0.1.3\n")
        self.assertEqual(socket.gethostbyname(PROXY_NAME), self.deployment.nginx.machine.ip)
        self.assertIn("dnsmasq", processes_of_neighbour())
        neighbour.kill()
        self.until([], processes_of_neighbour)
