"""A node outlasts faults of DNS and of the reader of its log, and is not ready while its own threads are stuck."""

import contextlib
import ctypes
import os
import signal
from collections.abc import Iterator
from pathlib import Path

from case import ReferenceCase
from reference import Node, answers
from testkit import READY_PATH

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_FOR_THREADS = 17, 0x4206, 0x4207, 0x40000000
INSTANCE = "/nacos/v1/ns/instance"


@contextlib.contextmanager
def frozen_threads(node: Node, name: str) -> Iterator[None]:
    """Stops the threads with this name, as a debugger does."""
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    with contextlib.ExitStack() as stack:
        for thread in Path(f"/proc/{node.process.pid}/task").iterdir():
            # Threads for blocking work come and go.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if (thread / "comm").read_text().strip() == name:
                    number = int(thread.name)
                    if ptrace(PTRACE_SEIZE, number, None, None):
                        raise OSError(ctypes.get_errno(), "cannot stop a thread")
                    stack.callback(ptrace, PTRACE_DETACH, number, None, None)
                    ptrace(PTRACE_INTERRUPT, number, None, None)
                    os.waitpid(number, WAIT_FOR_THREADS)
        yield


class Surroundings(ReferenceCase):
    def metric(self, node: Node, name: str) -> float:
        lines = self.deployment.request(node.machine, "GET", "/metrics").text.splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))

    def restart(self, node: Node) -> None:
        """Restarts a node, and waits until it belongs to the majority."""
        node.kill()
        node.start()
        self.until(True, node.is_ready)

    def assert_copied(self, service: str, source: Node) -> None:
        """Registers an instance at `source`, and waits until all nodes list it."""
        form = f"serviceName={service}&ip=10.0.9.9&port=80"
        self.until(200, lambda: self.deployment.request(source.machine, "POST", INSTANCE, form).status)
        for node in self.nodes:
            self.until(True, lambda node=node: "10.0.9.9" in self.deployment.request(node.machine, "GET", f"{INSTANCE}/list?serviceName={service}").text)

    def until_addresses_are_saved(self, node: Node) -> None:
        file = node.machine.folder / "data/addresses"
        others = [f"{other.name} {other.machine.ip}\n" for other in self.nodes if other is not node]
        self.until(True, lambda: file.exists() and all(line in file.read_text() for line in others))

    def test_a_node_with_a_broken_file_of_addresses_comes_back_while_each_lookup_takes_5_s(self) -> None:
        node = self.nodes[0]
        self.until_addresses_are_saved(node)
        self.deployment.names.servers[0].pause()
        (node.machine.folder / "data/addresses").write_bytes(b"\xff\0broken")
        self.restart(node)
        self.assert_copied("slow-dns", node)
        self.until(2, lambda: self.metric(node, "muster_lookups_troubled_names"))

    def test_a_node_comes_back_while_no_name_server_answers(self) -> None:
        node = self.nodes[1]
        self.until_addresses_are_saved(node)
        for server in self.deployment.names.servers:
            server.pause()
        self.restart(node)
        self.assert_copied("dead-dns", node)

    def test_a_node_comes_back_while_the_names_lead_to_the_wrong_members(self) -> None:
        node = self.nodes[2]
        self.until_addresses_are_saved(node)
        for named, other in zip(self.nodes, [*self.nodes[1:], self.nodes[0]], strict=True):
            self.addCleanup(self.deployment.names.publish, named.name, named.machine)
            self.deployment.names.publish(named.name, other.machine)
        self.restart(node)
        self.assert_copied("wrong-dns", node)
        self.until(True, lambda: "give an address at which the host does not answer" in node.log())

    def test_a_node_with_a_blocked_log_serves_and_stops(self) -> None:
        node, other, _ = self.nodes
        node.pipe.block()
        # The threads for the other members log that this one is lost and back.
        other.kill()
        self.until(2, lambda: self.metric(node, "muster_members_alive"))
        other.start()
        self.until(True, other.is_ready)
        self.assert_copied("blocked-log", node)
        self.until(1, lambda: self.metric(node, "muster_log_blocked"))
        node.stop()

    def test_the_last_lines_reach_a_reader_that_resumes_after_the_signal_to_stop(self) -> None:
        node = self.nodes[0]
        before = node.log().count("stopped late=")
        node.pipe.block()
        node.signal(signal.SIGTERM)
        self.until(False, lambda: answers(node.machine, READY_PATH))
        node.pipe.unblock()
        self.until(before + 1, lambda: node.log().count("stopped late="))
        self.until(False, node.is_running)

    def test_a_node_whose_threads_for_the_members_are_stuck_is_not_ready_and_refuses_heartbeats(self) -> None:
        node = self.nodes[2]
        with frozen_threads(node, "muster-peers"):
            self.until(False, lambda: answers(node.machine, READY_PATH))
            self.assertIn("are stuck", self.deployment.request(node.machine, "GET", READY_PATH).text)
            beat = self.deployment.request(node.machine, "PUT", f"{INSTANCE}/beat?serviceName=stuck&ip=10.0.9.9&port=80")
            self.assertEqual(beat.status, 503)
        self.until(True, node.is_ready)
