"""A command waits neither for a node that hangs nor for a leader longer than an ordinary write does."""

import re
import subprocess

from case import ReferenceCase
from reference import PORT, answers
from testkit import eventually, send


class Waiting(ReferenceCase):
    def run_at(self, nodes, *words):
        options = [f"--server={','.join(f'http://{node.name}:{PORT}' for node in nodes)}", f"--token={self.deployment.token}"]
        command = self.deployment.clients.inside(self.deployment.program, *words, *options)
        return subprocess.run(command, env=self.deployment.environment, text=True, capture_output=True, check=False)

    def test_a_write_succeeds_although_the_first_listed_node_hangs(self):
        leader = self.deployment.leader()
        hanging = next(node for node in self.nodes if node is not leader)
        hanging.pause()
        ended = self.run_at([hanging, leader], "user", "create", "past-a-hanging-node", "--generate")
        self.assertEqual(ended.returncode, 0, ended.stderr)

    def test_a_command_reads_what_the_majority_has_although_the_first_listed_node_is_cut_off(self):
        leader = self.deployment.leader()
        alone, other = (node for node in self.nodes if node is not leader)
        saved = self.deployment.clients.folder / "saved"
        self.muster("config", "set", "drifting", "--content", "old")
        self.muster("config", "export", saved, "drifting")
        self.until("old", lambda: self.run_at([alone], "config", "get", "drifting", "--without-leader").stdout)
        for node in (leader, other):
            self.network.cut(alone.machine, [node.machine])
        self.until(False, lambda: answers(alone.machine, "/health/majority"))
        self.assertEqual(self.run_at([leader], "config", "set", "drifting", "--content", "new").returncode, 0)
        nodes = [alone, leader, other]
        self.assertEqual(self.run_at(nodes, "config", "get", "drifting").stdout, "new")
        self.assertEqual(self.run_at(nodes, "config", "compare", saved, "--check", "--values").returncode, 2)
        self.assertIn("--without-leader", self.run_at([alone], "config", "get", "drifting").stderr)
        self.assertEqual(self.run_at([alone], "config", "get", "drifting", "--without-leader").stdout, "old")

    def test_requests_with_long_timeouts_wait_for_a_leader_only_as_long_as_other_writes(self):
        folder = self.deployment.clients.folder / "import/G"
        folder.mkdir(parents=True)
        (folder / "a.txt").write_text("1")
        last = self.deployment.leader()
        backup = self.deployment.clients.folder / "waiting.backup"
        saved = self.run_at([last], "snapshot", "save", backup, "--plain")
        self.assertEqual(saved.returncode, 0, saved.stderr)
        for node in self.nodes:
            if node is not last:
                node.kill()
        restore = ["snapshot", "restore", backup, "--only-missing"]
        for words in (["user", "create", "without-a-leader", "--generate"], ["config", "import", folder.parent], restore):
            said = self.run_at([last], *words).stderr
            # The node names the time that it has waited. The timeouts of these requests are 30, 60 and 300 s.
            waited = re.search(r"[Ll]eader.*?(\d+)(\.\d+)? ?s\b", said)
            self.assertTrue(waited and int(waited[1]) < 20, said)

    def test_a_request_that_has_waited_for_a_leader_does_not_wait_again_at_a_node_without_a_majority(self):
        last = self.deployment.leader()
        headers = {"Authorization": f"Bearer {self.deployment.token}", "muster-waited-for-leader": "true"}

        def publish():
            return send(PORT, "POST", "/nacos/v1/cs/configs?dataId=waited&group=G&content=1", headers, None, last.machine.ip)

        self.assertEqual(publish().status, 200)
        for node in self.nodes:
            if node is not last:
                node.kill()
        eventually("the node refuses without a wait", lambda: "no leader for 0.0ns" in publish().text)
        said = self.run_at([last], "config", "set", "waited", "--content", "2").stderr
        self.assertRegex(said, r"no leader for \d\.\ds")
