"""Ann, a local user who may only read, proposes changes. Bob reviews them, with a role from a group of OpenLDAP."""

import json
import os
import re
import shutil

from rig import HERE, PASSWORD
from test_openldap import BASE, PEOPLE, ROOT, Slapd
from testkit import Answer, send

LEADS = f"cn=leads,{BASE}"
ADMIN_API = "/nacos/v3/admin/muster"
FIRST = "pool: 10\npassword: old-secret"


class Approval(Slapd):
    def setUp(self) -> None:
        super().setUp()
        self.change(LEADS, f"changetype: add\nobjectClass: groupOfNames\ncn: leads\nmember: {ROOT}\nmember: uid=Bob,{PEOPLE}")
        self.cluster(roles=[f"{LEADS} -> leads", f"cn=platform,{BASE} -> ROLE_ADMIN"])
        for user, password, role in (("ann", PASSWORD, "readers"), ("shop", "of-java", "dev")):
            self.muster("user", "create", user, typed=password + "\n")
            self.muster("role", "add", role, user)
        self.muster("permission", "add", "readers", "*:*:*", "r")
        # Bob keeps the permission to write when he leaves the group.
        self.muster("role", "add", "dev", "LDAP_Bob")
        self.administrator = self.session("nacos", "local")
        for namespace, content in (("public", FIRST), ("test", FIRST + "\ntimeout: 5")):
            answer = self.call(self.administrator, "PUT", f"config?dataId=orders.yaml&namespaceId={namespace}", content)
            self.assertEqual(answer.status, 200, answer.text)
        self.muster("config", "protect", "public:*:config/*", "--reviewers", "leads")

    def call(self, session: dict[str, object], method: str, target: str, content: str = "") -> Answer:
        headers = {"Authorization": f"Bearer {session['accessToken']}", "Content-Type": "application/json"}
        body = json.dumps({"content": content, "format": "yaml"}) if content else ""
        return send(self.port, method, f"{ADMIN_API}/{target}", headers, body)

    def browse(self, scene: str) -> None:
        chromium = os.environ.get("CHROMIUM") or shutil.which("chromium")
        self.environment["SCREENSHOTS"] = os.environ.get("SCREENSHOTS", "")
        self.run_tool("node", HERE / "approval.mjs", chromium, f"http://{self.address}/nacos/ui/", PASSWORD, scene)

    def printed_by_java(self, word: str) -> list[str]:
        return re.findall(f"(?m)^{word} (.*)$", (self.folder / "java.log").read_text())

    def test_the_java_client_cannot_publish_and_gets_only_what_is_approved_in_the_browser(self) -> None:
        java = self.java("Listener", "username=shop", "password=of-java")
        first = FIRST.replace("\n", "|")
        self.until([first], lambda: self.printed_by_java("received"))
        java.stdin.write(f"pool: 99\n{first}\n".encode())
        java.stdin.flush()
        self.until(["false", "true"], lambda: self.printed_by_java("published"))
        self.assertEqual(self.publish_requests(), 2, "the client does not repeat a refused write")
        self.assertEqual(json.loads(self.call(self.administrator, "GET", "proposals").text)["proposals"], [])

        self.browse("review")
        self.until([first, "pool: 40|password: new-secret"], lambda: self.printed_by_java("received"))

    def publish_requests(self) -> int:
        metrics = send(self.port, "GET", "/metrics", {"Authorization": f"Bearer {self.administrator['accessToken']}"}).text
        return sum(int(count) for count in re.findall(r'(?m)^muster_grpc_requests_total\{.*"ConfigPublishRequest".* (\d+)$', metrics))

    def test_each_page_proposes_and_an_incident_needs_no_second_person(self) -> None:
        self.browse("pages")

    def test_a_reviewer_approves_until_he_leaves_the_group(self) -> None:
        ann, bob = self.session("ann"), self.session("bob")

        def approval_of(content: str) -> str:
            answer = self.call(ann, "PUT", "proposed/config?dataId=orders.yaml", content)
            return f"proposal/approve?proposal={json.loads(answer.text)['proposal']}"

        approval = approval_of("pool: 20")
        people = (ann, self.session("shop", "of-java"), self.administrator, bob)
        self.assertEqual([self.call(person, "POST", approval).status for person in people], [403, 403, 403, 200])

        approval = approval_of("pool: 30")
        self.assertIn("leads", self.muster("user", "list"))
        self.change(LEADS, f"changetype: modify\ndelete: member\nmember: uid=Bob,{PEOPLE}")
        self.until(False, lambda: "leads" in self.muster("user", "list"))
        refused = self.call(bob, "POST", approval)
        self.assertEqual(refused.status, 403)
        self.assertIn("the role leads", refused.text)
        self.assertEqual(self.muster("config", "get", "orders.yaml"), "pool: 20")
