"""What the tests of all directories share: certificates, nodes, and the ways to log in."""

import base64
import json
import os
import subprocess
import urllib.parse
from pathlib import Path

from testkit import Answer, Case, node_arguments, send

HERE = Path(__file__).resolve().parent
MUSTER = os.environ["MUSTER"]
PASSWORD = "Right-口令-1"
SERVICE_PASSWORD = "Of-the-service-2"
SERVICES = "/nacos/v1/ns/service/list?pageNo=1&pageSize=1"


class Rig(Case):
    """A test with a certificate for 127.0.0.1, which `ca.pem` has signed."""

    def setUp(self) -> None:
        super().setUp()
        self.environment["LDAPTLS_CACERT"] = str(self.folder / "ca.pem")
        (self.folder / "bind-password").write_text(SERVICE_PASSWORD + "\n")
        new = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2")
        for authority in ("ca", "other-ca"):
            self.run_tool(*new, "-subj", f"/CN={authority}", "-keyout", f"{authority}.key", "-out", f"{authority}.pem")
        leaf = ("-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1", "-CA", "ca.pem", "-CAkey", "ca.key")
        self.run_tool(*new, "-subj", "/CN=directory", "-keyout", "server.key", "-out", "server.pem", *leaf)

    def try_tool(self, *command: object, typed: str = "") -> subprocess.CompletedProcess[str]:
        words = [str(word) for word in command]
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "timeout": 600}
        return subprocess.run(words, input=typed, text=True, cwd=self.folder, env=self.environment, check=False, **options)

    def run_tool(self, *command: object, typed: str = "") -> str:
        done = self.try_tool(*command, typed=typed)
        self.assertEqual(done.returncode, 0, f"{command}: {done.stdout}{self.logs()}")
        return done.stdout

    def nodes(self, ldap: dict[str, object], count: int = 1) -> list[subprocess.Popen[bytes]]:
        """Starts a cluster with this section [ldap]. Its administrator is logged in, and the role `dev` may do everything in `public`."""
        ldap = {"authority": "ca.pem", "bind_password_file": "bind-password", "check_seconds": 1, "timeout_ms": 10_000} | ldap
        lines = "".join(f"{key} = {json.dumps(value, ensure_ascii=False)}\n" for key, value in ldap.items() if value is not None)
        (self.folder / "muster.toml").write_text(f'[access]\nmode = "enforced"\n[log]\nfilter = "info,muster_auth=trace"\n[ldap]\n{lines}')
        members = [f"127.0.0.1:{self.port + 10 * number}" for number in range(count)]
        is_new = not (self.folder / "data-0").exists()
        nodes = [
            self.start(f"node-{number}", MUSTER, *node_arguments(member, f"data-{number}", members=members), "--config=muster.toml")
            for number, member in enumerate(members)
        ]
        self.ready(*members)
        if is_new:
            self.muster("user", "first-admin", typed="local\n")
            self.muster("login", "nacos", typed="local\n")
            self.muster("role", "add", "dev", "nacos")
            self.muster("permission", "add", "dev", "public:*:*", "rw")
        return nodes

    def muster(self, *arguments: object, typed: str = "") -> str:
        """Runs a command, and returns its output with single spaces."""
        output = self.run_tool(MUSTER, *arguments, "--server", self.address, typed=typed)
        return "\n".join(" ".join(line.split()) for line in output.splitlines())

    def doctor(self) -> str:
        return self.try_tool(MUSTER, "doctor", "--server", self.address).stdout

    def login(self, name: str, password: str = PASSWORD, node: int = 0) -> Answer:
        body = urllib.parse.urlencode({"username": name, "password": password})
        return send(self.port + 10 * node, "POST", "/nacos/v1/auth/login", {"Content-Type": "application/x-www-form-urlencoded"}, body)

    def session(self, name: str, password: str = PASSWORD) -> dict[str, object]:
        answer = self.login(name, password)
        self.assertEqual(answer.status, 200, f"{name}: {answer.text}{self.logs()}")
        return json.loads(answer.text)

    def status(self, session: dict[str, object], node: int = 0, path: str = SERVICES) -> int:
        """Returns the status of a request with the token of a login."""
        return send(self.port + 10 * node, "GET", path, {"Authorization": f"Bearer {session['accessToken']}"}).status

    def eureka(self, name: str, password: str = PASSWORD) -> int:
        """Returns the status of a request that contains the password."""
        basic = base64.b64encode(f"{name}:{password}".encode()).decode()
        return send(self.port, "GET", "/eureka/apps", {"Authorization": f"Basic {basic}"}).status
