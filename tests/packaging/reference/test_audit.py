"""The changes in the audit outlive the nodes that have taken them."""

import json
import shutil
from urllib.parse import urlencode

from case import ReferenceCase


class Audit(ReferenceCase):
    def takers(self, node):
        """The members that have created the users of this test, as one node knows it."""
        query = urlencode({"copies": "true", "resource": "audited-", "action": "create user"})
        answer = self.deployment.request(node.machine, "GET", f"/nacos/v3/admin/muster/access/events?{query}", "")
        return sorted(event["member"] for event in json.loads(answer.text)["events"]) if answer.status == 200 else []

    def test_each_change_is_known_once_after_each_node_in_turn_has_lost_its_audit(self):
        for number, node in enumerate(self.nodes):
            form = f"username=audited-{number}&password=test-password"
            self.assertEqual(self.deployment.request(node.machine, "POST", "/nacos/v1/auth/users", form).status, 200)
        for lost in (*self.nodes, None):
            for node in self.nodes:
                self.until([1, 2, 3], lambda node=node: self.takers(node))
            if lost:
                lost.kill()
                shutil.rmtree(lost.machine.folder / "data/audit.segments")
                self.deployment.restore()
        self.assertEqual(self.muster("audit", "--resource", "audited-").count("create user"), 3)
