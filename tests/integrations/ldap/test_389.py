"""People log in through 389 Directory Server."""

import re
import shutil
from pathlib import Path

from rig import HERE, PASSWORD, SERVICE_PASSWORD, Rig

BASE = "dc=example,dc=org"
ROOT, ROOT_PASSWORD = "cn=Directory Manager", "of-the-manager"
SERVICE = f"cn=muster,{BASE}"
TEMPLATES = Path("/usr/share/dirsrv/data")
SHIPPED = next(folder for folder in (HERE / ".cache/root/etc/dirsrv", Path("/etc/dirsrv")) if folder.exists())
# Each person is in one kind of group.
GROUPS = {
    "alice": f"objectClass: groupOfNames\nmember: uid=alice,{BASE}",
    "bob": f"objectClass: groupOfUniqueNames\nuniqueMember: uid=bob,{BASE}",
    "carol": "objectClass: posixGroup\ngidNumber: 1\nmemberUid: carol",
}
RULES = [f"cn=of-{name},{BASE} -> dev" for name in GROUPS]


def content() -> str:
    access = f'(targetattr != "userPassword")(version 3.0; acl "muster"; allow (read, search) userdn = "ldap:///{SERVICE}";)'
    entries = [
        f"dn: {BASE}\nobjectClass: domain\ndc: example\naci: {access}\n",
        f"dn: {SERVICE}\nobjectClass: person\ncn: muster\nsn: muster\nuserPassword: {SERVICE_PASSWORD}\n",
    ]
    for name in [*GROUPS, "dave"]:
        entries.append(f"dn: uid={name},{BASE}\nobjectClass: inetOrgPerson\nuid: {name}\ncn: a\nsn: a\nuserPassword: {PASSWORD}\n")
    entries += [f"dn: cn=of-{name},{BASE}\ncn: of-{name}\n{lines}\n" for name, lines in GROUPS.items()]
    return "\n".join(entries)


class Directory389(Rig):
    def server(self, number: int) -> str:
        """Starts a server, and returns its URL. `dscreate` would write outside of the test's folder."""
        home, port = self.folder / f"slapd-{number}", self.port + number
        shutil.copytree(SHIPPED / "config", home)
        shutil.copytree(SHIPPED / "schema", home / "schema")
        values = {
            "schema_dir": home / "schema",
            "db_dir": home / "db",
            "db_home_dir": home / "db",
            "db_lib": "bdb",
            "ds_bename": "people",
            "ds_suffix": BASE,
            "ds_port": port,
            "ds_user": "root",
            "ds_passwd": "{CRYPT}" + self.run_tool("openssl", "passwd", "-6", ROOT_PASSWORD).strip(),
            "rootdn": ROOT,
            "fqdn": "localhost",
            "ldapi": home / "socket",
            "ldapi_enabled": "off",
            "ldapi_autobind": "off",
        }

        def filled(template: str) -> str:
            # All other names stand for folders.
            return re.sub(r"%(\w+)%", lambda found: str(values.get(found[1], home)), (TEMPLATES / template).read_text())

        tls = ["security: on", "securelistenhost: 127.0.0.1", f"secureport: {port + 2}"]
        own = ["listenhost: 127.0.0.1", "accesslog-logbuffering: off", *tls]
        settings = "".join(f"nsslapd-{line}\n" for line in own)
        (home / "dse.ldif").write_text(filled("template-dse.ldif").replace("cn: config\n", f"cn: config\n{settings}", 1))
        self.install_certificate(home)
        # With `-d`, it stays in the foreground.
        self.start(home.name, "ns-slapd", "-D", home, "-i", home / "pid", "-d", "0")
        url = f"ldap://127.0.0.1:{port}"
        self.until(0, lambda: self.try_tool("ldapwhoami", "-x", "-H", url).returncode)
        self.change(url, filled("template-suffix-db.ldif"))
        self.change(url, content())
        return url

    def install_certificate(self, home: Path) -> None:
        bundle = ("-in", "server.pem", "-inkey", "server.key", "-name", "Server-Cert", "-passout", "pass:test", "-out", "server.p12")
        self.run_tool("openssl", "pkcs12", "-export", *bundle)
        self.run_tool("certutil", "-N", "-d", home, "--empty-password")
        self.run_tool("certutil", "-A", "-d", home, "-n", "ca", "-t", "CT,,", "-i", "ca.pem")
        self.run_tool("pk12util", "-i", "server.p12", "-d", home, "-W", "test")

    def change(self, url: str, ldif: str) -> None:
        """Entries that exist are skipped: the server adds some by itself."""
        done = self.try_tool("ldapmodify", "-a", "-c", "-x", "-H", url, "-D", ROOT, "-w", ROOT_PASSWORD, typed=ldif)
        self.assertIn(done.returncode, (0, 68), done.stdout)

    def requests(self, number: int) -> str:
        return (self.folder / f"slapd-{number}/access").read_text(errors="replace")

    def test_people_have_the_roles_of_their_groups_until_they_are_locked(self) -> None:
        url = self.server(1)
        self.nodes({"url": f"{url} ldaps://127.0.0.1:{self.port + 3}", "base_dn": BASE, "bind_dn": SERVICE, "roles": RULES})
        sessions = [self.session(name) for name in GROUPS]
        self.assertEqual([self.status(session) for session in sessions], [200] * 3)
        self.assertEqual([self.login("dave").status, self.login("alice", "wrong").status], [403, 403])
        self.assertIn("all servers of the LDAP directory answer", self.doctor())

        self.change(url, f"dn: uid=alice,{BASE}\nchangetype: modify\nadd: nsAccountLock\nnsAccountLock: true\n")
        self.change(url, f"dn: cn=of-carol,{BASE}\nchangetype: modify\ndelete: memberUid\n")
        self.until([403, 200, 403], lambda: [self.status(session) for session in sessions])
        self.assertEqual(self.login("alice").status, 403)

    def test_doctor_makes_each_search_of_a_login(self) -> None:
        self.nodes({"url": self.server(1), "base_dn": BASE, "bind_dn": SERVICE, "roles": RULES, "check_seconds": 300})
        self.doctor()
        by_doctor = set(re.findall("SRCH .*", self.requests(1)))
        # The server finds her first, so `doctor` has chosen her too.
        self.session("alice")
        self.assertEqual(set(re.findall("SRCH .*", self.requests(1))), by_doctor)
        self.assertTrue(any("memberUid=alice" in search for search in by_doctor), by_doctor)

    def test_doctor_names_rules_that_can_match_nobody(self) -> None:
        self.nodes({"url": self.server(1), "base_dn": BASE, "bind_dn": SERVICE, "roles": [f"{BASE} -> dev"]})
        self.assertIn("no group of ldap.roles shows a member", self.doctor())

    def test_a_replica_that_refuses_the_search_password_pauses_only_itself(self) -> None:
        good, stale = self.server(1), self.server(2)
        self.change(stale, f"dn: {SERVICE}\nchangetype: modify\nreplace: userPassword\nuserPassword: the-old-one\n")
        self.nodes({"url": f"{good} {stale}", "base_dn": BASE, "bind_dn": SERVICE, "roles": RULES, "check_seconds": 300})

        def lock_service(value: str) -> None:
            self.change(good, f"dn: {SERVICE}\nchangetype: modify\nreplace: nsAccountLock\nnsAccountLock: {value}\n")

        # The good server fails for a moment, so the node tries the stale one.
        lock_service("true")
        self.assertEqual([self.login("alice").status for _ in range(5)], [503] * 5)
        lock_service("false")
        self.session("alice")
        self.assertLessEqual(self.requests(2).count(f'BIND dn="{SERVICE}"'), 2)
        self.assertRegex(self.doctor(), f"{stale}: .*wrong DN or password")
        self.session("carol")
