"""Each fault that a test can ask for has its effect, and ends."""

import contextlib
import http.client
import signal
import subprocess
from pathlib import Path

from case import ReferenceCase
from name_servers import DOMAIN
from reference import PORT, answers
from testkit import WAIT_SECONDS


class Faults(ReferenceCase):
    def resolve(self, name):
        command = self.nodes[0].machine.inside("getent", "ahostsv4", name)
        return subprocess.run(command, text=True, stdout=subprocess.PIPE, check=False).stdout.split()[:1]

    def test_a_node_that_is_cut_off_loses_its_majority(self):
        first, *others = self.nodes
        for other in others:
            self.network.cut(first.machine, [other.machine])
        self.until([False, True, True], lambda: [answers(node.machine, "/health/majority") for node in self.nodes])
        self.assertGreater(self.network.heal(), 0)

    def test_a_name_resolves_while_one_of_the_name_servers_runs(self):
        first, second = self.deployment.names.servers
        node = self.nodes[1]
        first.stop()
        self.assertEqual(self.resolve(node.name), [node.machine.ip])
        second.stop()
        self.assertEqual(self.resolve(node.name), [])
        first.start()
        self.assertEqual(self.resolve(node.name), [node.machine.ip])

    def test_a_name_can_move_to_another_machine(self):
        for node in self.nodes:
            self.deployment.names.publish(f"moving.{DOMAIN}", node.machine)
            self.assertEqual(self.resolve(f"moving.{DOMAIN}"), [node.machine.ip])

    def test_a_blocked_pipe_holds_up_the_log_until_it_is_unblocked(self):
        node = self.nodes[0]
        node.pipe.block()
        before = node.log()
        # The node logs that it reads its settings again.
        node.signal(signal.SIGHUP)
        threads = Path(f"/proc/{node.process.pid}/task")
        self.until(True, lambda: any("pipe_write" in waits_in.read_text() for waits_in in threads.glob("*/wchan")))
        self.assertEqual(node.log(), before)
        node.pipe.unblock()
        self.until(True, lambda: node.log() != before)

    def test_a_stopped_node_ends_in_order_and_a_killed_one_does_not_and_both_come_back(self):
        node = self.nodes[2]
        # Only a node that stops in order removes this file.
        running = node.machine.folder / "data/running"
        for end, is_in_order in [(node.stop, True), (node.kill, False)]:
            self.until(True, running.exists)
            # It does so only if it sees a majority without itself, and an earlier fault may still hide a member from it.
            self.until(3, lambda: self.deployment.request(node.machine, "GET", "/nacos/v1/core/cluster/nodes", "").text.count('"state":"UP"'))
            end()
            self.assertFalse(answers(node.machine, "/health/live"))
            self.assertEqual(running.exists(), not is_in_order)
            self.deployment.restore()

    def test_a_paused_node_answers_only_when_it_is_resumed(self):
        node = self.nodes[2]
        node.pause()
        with contextlib.closing(http.client.HTTPConnection(node.machine.ip, PORT, timeout=WAIT_SECONDS)) as connection:
            connection.request("GET", "/health/live")
            self.assertIn("State:\tT", Path(f"/proc/{node.process.pid}/status").read_text())
            node.resume()
            self.assertEqual(connection.getresponse().status, 200)
