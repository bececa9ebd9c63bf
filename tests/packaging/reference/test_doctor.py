"""By the name of its file, this test runs first. Later, `doctor` would rightly tell of the faults of the other tests."""

import re
import subprocess

from case import ReferenceCase

# The problems that `doctor` rightly finds on a busy machine, as in `exit_code` of the testkit.
OF_LOAD = re.compile("gets too little CPU time|400 ms for a sync|for packet loss")


class Doctor(ReferenceCase):
    def test_doctor_finds_no_problem_in_a_new_cluster(self):
        command = self.deployment.clients.inside(self.deployment.program, "doctor", "--production", "--waive=tls")
        ended = subprocess.run(command, env=self.deployment.environment, text=True, capture_output=True, check=False)
        of_load = sum(1 for line in ended.stdout.splitlines() if OF_LOAD.search(line))
        self.assertTrue(ended.returncode == 0 or f"muster: {of_load} problem" in ended.stderr, ended.stdout + ended.stderr)
