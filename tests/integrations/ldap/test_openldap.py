"""People log in through OpenLDAP's slapd."""

import os
import shutil
import signal
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from rig import HERE, MUSTER, PASSWORD, SERVICE_PASSWORD, Rig
from testkit import kill

BASE = "dc=example,dc=org"
PEOPLE = f"ou=people,{BASE}"
ROOT = f"cn=root,{BASE}"
SERVICE = f"cn=muster,{BASE}"
SCHEMAS = next(folder for folder in (HERE / ".cache/root/etc/ldap/schema", Path("/etc/ldap/schema")) if folder.exists())
# Each person with the first part of the DN and the values of `uid`.
NAMES = {
    "uid=alice": ["alice"],
    "uid=Bob": ["Bob"],
    "uid=carol": ["carol", "c.smith"],
    "uid=张三": ["张三"],
    r"cn=Lee\, Ann (IT)": ["a(n)n*\\"],
    "uid=dave": ["dave"],
    "uid=nacos": ["nacos"],
    "cn=twin 1": ["twin"],
    "cn=twin 2": ["twin"],
}
# The bcrypt hash of `nacos`, as in Nacos's own schema.
NACOS_HASH = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu"


def person(rdn: str, names: list[str]) -> str:
    cn = rdn.partition("=")[2].replace("\\", "")
    uids = "".join(f"uid: {name}\n" for name in names)
    return f"dn: {rdn},{PEOPLE}\nobjectClass: inetOrgPerson\ncn: {cn}\nsn: {cn}\n{uids}userPassword: {PASSWORD}\n"


def content(referred_port: int) -> str:
    developers = "".join(f"member: {rdn},{PEOPLE}\n" for rdn in NAMES if rdn not in ("uid=Bob", "uid=dave"))
    elsewhere = f"ref: ldap://127.0.0.1:{referred_port}/ou=far,{BASE}"
    return "\n".join([
        f"dn: {BASE}\nobjectClass: domain\ndc: example\n",
        f"dn: {PEOPLE}\nobjectClass: organizationalUnit\nou: people\n",
        f"dn: {SERVICE}\nobjectClass: person\ncn: muster\nsn: muster\nuserPassword: {SERVICE_PASSWORD}\n",
        f"dn: cn=policy,{BASE}\nobjectClass: device\nobjectClass: pwdPolicy\ncn: policy\npwdAttribute: 2.5.4.35\npwdLockout: TRUE\n",
        *(person(rdn, names) for rdn, names in NAMES.items()),
        f"dn: ou=far,{PEOPLE}\nobjectClass: referral\nobjectClass: extensibleObject\nou: far\n{elsewhere}\n",
        f"dn: cn=开发,{BASE}\nobjectClass: groupOfNames\ncn: 开发\n{developers}",
        f"dn: cn=platform,{BASE}\nobjectClass: groupOfUniqueNames\ncn: platform\nuniqueMember: uid=alice,{PEOPLE}\n",
        f"dn: cn=unix,{BASE}\nobjectClass: posixGroup\ncn: unix\ngidNumber: 1\nmemberUid: alice\n",
    ])


class Slapd(Rig):
    """A test with a running directory."""

    def setUp(self) -> None:
        super().setUp()
        self.ldap, self.ldaps = f"ldap://127.0.0.1:{self.port + 1}", f"ldaps://127.0.0.1:{self.port + 2}"
        self.referred = self.enterContext(socket.create_server(("127.0.0.1", self.port + 3)))
        (self.folder / "db").mkdir()
        self.configure(has_tls=True)
        self.run_tool("slapadd", "-f", "slapd.conf", typed=content(self.port + 3))
        self.start_slapd()

    def configure(self, *, has_tls: bool) -> None:
        lines = [
            *(f"include {SCHEMAS}/{name}.schema" for name in ("core", "cosine", "inetorgperson", "nis")),
            # slapd stores this mark of other servers, and does not act on it.
            "attributetype ( 2.16.840.1.113730.3.1.610 NAME 'nsAccountLock' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )",
            *("modulepath /usr/lib/ldap", "moduleload back_mdb", "moduleload ppolicy"),
            # As Active Directory does, it answers a bind without a password with success.
            "allow bind_anon_dn",
            *(["TLSCertificateFile server.pem", "TLSCertificateKeyFile server.key"] if has_tls else []),
            *("database mdb", "dbnosync", f"directory {self.folder}/db", f"suffix {BASE}", f"rootdn {ROOT}", "rootpw root"),
            *("overlay ppolicy", f"ppolicy_default cn=policy,{BASE}"),
            "access to attrs=userPassword by anonymous auth",
            f"access to * by dn.exact={SERVICE} read by anonymous auth",
        ]
        (self.folder / "slapd.conf").write_text("\n".join(lines) + "\n")

    def start_slapd(self, urls: str = "") -> None:
        self.slapd = self.start("slapd", "slapd", "-f", "slapd.conf", "-d", "stats", "-h", urls or f"{self.ldap} {self.ldaps}")
        self.until(0, lambda: self.try_tool("ldapwhoami", "-x", "-H", self.ldap).returncode)

    def cluster(self, count: int = 1, **settings: object) -> list[subprocess.Popen[bytes]]:
        # The rules spell the DNs in their own way.
        roles = [f"cn=开发,{BASE} -> dev", "CN=Platform, DC=example, DC=org -> ROLE_ADMIN", f"cn=unix,{BASE} -> unix"]
        return self.nodes({"url": self.ldaps, "base_dn": PEOPLE, "bind_dn": SERVICE, "roles": roles} | settings, count)

    def change(self, dn: str, lines: str) -> None:
        self.run_tool("ldapmodify", "-x", "-H", self.ldap, "-D", ROOT, "-w", "root", typed=f"dn: {dn}\n{lines}\n")

    def binds(self, dn: str) -> int:
        return (self.folder / "slapd.log").read_text(errors="replace").count(f'BIND dn="{dn}" method=')

    def java(self, program: str, *login: str) -> subprocess.Popen[bytes]:
        classes = f"{HERE}/.cache/classes:{HERE}/../../compat/.cache/java2/3/lib/*"
        # On a busy machine, the first connection takes longer than the client's default of 3 s, and the program would end.
        options = ("-XX:TieredStopAtLevel=1", "-Dnacos.remote.client.grpc.server.check.timeout=60000", f"-Duser.home={self.folder}")
        return self.start("java", "java", *options, "-cp", classes, program, f"serverAddr={self.address}", *login)


class OpenLdap(Slapd):
    def test_roles_come_from_groups_and_from_administrators(self) -> None:
        self.cluster(check_seconds=300)
        alice = self.session("alice")
        self.assertEqual((alice["username"], alice["globalAdmin"], self.status(alice)), ("LDAP_alice", True, 200))
        self.assertEqual([self.eureka("carol"), self.eureka("carol", "wrong")], [200, 401])

        refused = self.login("bob")
        self.assertEqual(refused.status, 403)
        self.assertIn("muster role add ROLE 'LDAP_Bob'", refused.text)
        self.assertIn("user:LDAP_Bob 127.0.0.1 log in the user LDAP_Bob has no role", self.muster("audit"))
        for user in ("LDAP_Bob", "LDAP_dave"):
            self.muster("role", "add", "dev", user)
        bob = self.session("bob")
        self.assertEqual([bob["globalAdmin"], self.status(bob), self.status(self.session("dave"))], [False, 200, 200])
        listed = self.muster("user", "list").splitlines()
        for line in ("LDAP_Bob dev ldap", "LDAP_alice ldap ROLE_ADMIN,dev,unix", "nacos ROLE_ADMIN,dev local"):
            self.assertIn(line, listed)
        self.muster("role", "remove", "dev", "LDAP_Bob")
        self.until(403, lambda: self.status(bob, path="/metrics"))

        self.muster("login", "alice", typed=PASSWORD + "\n")
        self.assertIn("user:LDAP_alice 127.0.0.1 log in command line done", self.muster("audit"))
        self.assertIn("ldap.roles gives the role unix, which does not exist", self.doctor())
        self.muster("permission", "add", "unix", "public:*:*", "r")
        advice = self.doctor()
        self.assertNotIn("does not exist", advice)
        self.assertIn("all servers of the LDAP directory answer", advice)
        for file in [self.folder / "node-0.log", *(self.folder / "data-0").rglob("*")]:
            stored = file.read_bytes() if file.is_file() else b""
            self.assertFalse(PASSWORD.encode() in stored or SERVICE_PASSWORD.encode() in stored, file)

    def test_commands_say_what_they_do_to_the_login_of_a_person(self) -> None:
        self.cluster()
        self.session("alice")
        for command in (("remove", "dev", "LDAP_alice"), ("delete", "unix")):
            refused = self.try_tool(MUSTER, "role", *command, "--server", self.address)
            self.assertEqual(refused.returncode, 1)
            self.assertIn("change the group in the directory, or the rule in ldap.roles", refused.stdout)
        for command, said, person, status in [
            ("role add dev LDAP_dave", "can now log in", "dave", 200),
            ("role remove dev LDAP_dave", "has no role left", "dave", 403),
            ("role add dev LDAP_alice", "no longer needs a group", "alice", 200),
            ("role remove dev LDAP_alice", "still has the role dev", "alice", 200),
            ("user delete LDAP_alice", "alice can log in again", "alice", 200),
            ("user password LDAP_alice", "alice cannot log in", "alice", 403),
        ]:
            self.assertIn(said, self.muster(*command.split(), typed="own\n"))
            self.assertEqual(self.login(person).status, status, command)

    def test_a_name_means_one_person_and_needs_that_password(self) -> None:
        self.change(f"uid=dave,{PEOPLE}", "changetype: modify\nadd: employeeType\nemployeeType: guest")
        self.cluster(url=self.ldap, filter="(!(employeeType=guest))")
        self.muster("role", "add", "dev", "LDAP_dave")
        for user, names in {
            "LDAP_alice": ["ALICE", " alice ", "\N{FULLWIDTH LATIN SMALL LETTER A}lice"],
            "LDAP_c.smith": ["carol", "C.Smith"],
            "LDAP_张三": ["张三"],
            "LDAP_a(n)n*\\": ["a(n)n*\\"],
        }.items():
            self.assertEqual({self.session(name)["username"] for name in names}, {user})
        for name in ("al*", "*", "alice)(uid=alice", "twin", "dave", "nobody", "LDAP_alice", "nacos", "x" * 201):
            self.assertEqual(self.login(name).status, 403, name)
        self.assertEqual(self.binds(f"uid=nacos,{PEOPLE}"), 0)

        self.run_tool("ldapwhoami", "-x", "-H", self.ldap, "-D", f"uid=alice,{PEOPLE}", "-w", "")
        self.assertEqual([self.eureka("alice", password) for password in ("", "\0", " ", "nacos")], [401] * 4)
        self.referred.setblocking(False)
        self.assertRaises(BlockingIOError, self.referred.accept)

    def test_a_further_name_does_not_lead_to_the_user_of_another_person(self) -> None:
        self.cluster()
        self.session("alice")
        self.change(f"uid=张三,{PEOPLE}", "changetype: modify\nadd: uid\nuid: alice")
        self.assertEqual(self.session("张三")["username"], "LDAP_张三")

    def test_a_posix_group_lists_people_by_their_uid_whatever_they_log_in_with(self) -> None:
        for rdn, mail in (("uid=alice", "a@example.org"), ("uid=dave", "alice")):
            self.change(f"{rdn},{PEOPLE}", f"changetype: modify\nadd: mail\nmail: {mail}")
        self.cluster(user_attribute="mail", roles=[f"cn=unix,{BASE} -> dev"])
        self.assertEqual([self.login("a@example.org").status, self.login("alice").status], [200, 403])

    def test_people_keep_the_roles_that_they_have_had_at_nacos(self) -> None:
        self.cluster()
        users = "".join(f"LDAP_{name},{NACOS_HASH}\n" for name in ("bob", "BOB", "dave"))
        self.muster("access", "import", "-", typed=f"username,password\n{users}")
        self.muster("access", "import", "-", typed="username,role\nLDAP_bob,dev\nLDAP_BOB,ROLE_ADMIN\nLDAP_dave,dev\n")
        for name in ("bob", "Bob", "BOB"):
            bob = self.session(name)
            self.assertEqual((bob["username"], bob["globalAdmin"]), ("LDAP_BOB", True))
        self.assertIn("LDAP_BOB ROLE_ADMIN,dev ldap", self.muster("user", "list"))
        self.assertEqual([self.login(name, "nacos").status for name in ("bob", "LDAP_bob")], [403, 403])

        dave = self.session("dave")
        self.muster("user", "password", "LDAP_dave", typed="own\n")
        self.until(403, lambda: self.status(dave))
        self.assertEqual([self.login("dave").status, self.login("LDAP_dave", "own").status], [403, 200])

    def test_a_person_who_is_removed_or_locked_loses_access_on_all_nodes(self) -> None:
        self.cluster(3)
        alice, carol, zhang = (self.session(name) for name in ("alice", "carol", "张三"))
        members = "/nacos/v3/admin/muster/access/events"

        def statuses(session: dict[str, object], **options: str) -> list[int]:
            return [self.status(session, node, **options) for node in range(3)]

        self.until([200] * 9, lambda: statuses(alice, path=members) + statuses(carol) + statuses(zhang))
        self.change(f"uid=carol,{PEOPLE}", "changetype: delete")
        self.change(f"uid=张三,{PEOPLE}", "changetype: modify\nadd: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z")
        self.change(f"cn=platform,{BASE}", f"changetype: modify\nreplace: uniqueMember\nuniqueMember: {ROOT}")
        self.until([403] * 9, lambda: statuses(alice, path=members) + statuses(carol) + statuses(zhang))
        self.assertEqual([self.login("carol").status, self.login("张三").status, *statuses(alice)], [403, 403, 200, 200, 200])
        self.assertIn("LDAP_张三: removed or locked in the directory", self.muster("audit"))

        self.change(f"uid=张三,{PEOPLE}", "changetype: modify\ndelete: pwdAccountLockedTime")
        self.until(200, lambda: self.login("张三").status)
        self.assertEqual([self.status(self.session("张三")), self.status(zhang)], [200, 403])
        self.change(f"uid=alice,{PEOPLE}", "changetype: modify\nreplace: userPassword\nuserPassword: new")
        self.until(401, lambda: self.eureka("alice"))
        self.assertEqual(self.eureka("alice", "new"), 200)

    def test_another_person_with_the_name_of_a_removed_one_gets_none_of_their_roles(self) -> None:
        self.cluster()
        self.muster("role", "add", "ROLE_ADMIN", "LDAP_carol")
        former = self.session("carol")
        self.change(f"uid=carol,{PEOPLE}", "changetype: delete")
        self.until(403, lambda: self.status(former))
        self.change(f"uid=carol,{PEOPLE}", "changetype: add\n" + person("uid=carol", ["carol"]).partition("\n")[2])
        self.assertEqual([former["globalAdmin"], self.session("carol")["globalAdmin"]], [True, False])

    def test_a_person_who_is_marked_as_locked_cannot_log_in_although_the_server_accepts_the_password(self) -> None:
        alice = f"uid=alice,{PEOPLE}"
        self.change(alice, "changetype: modify\nadd: objectClass\nobjectClass: extensibleObject\n-\nadd: nsAccountLock\nnsAccountLock: true")
        self.run_tool("ldapwhoami", "-x", "-H", self.ldap, "-D", alice, "-w", PASSWORD)
        self.cluster()
        self.assertEqual([self.login("alice").status, self.login("carol").status], [403, 200])

    def test_access_ends_some_time_after_the_directory_and_returns_with_it(self) -> None:
        self.cluster(offline_seconds=15)
        alice = self.session("alice")
        kill(self.slapd)
        self.until(True, lambda: "no server of the LDAP directory can be used" in self.logs())
        self.assertEqual([self.status(alice), self.eureka("alice"), self.login("carol").status], [200, 200, 503])
        self.assertRegex(self.doctor(), f"member 1 has a problem with the LDAP server {self.ldaps}: .*refused")
        self.until([403, 503], lambda: [self.status(alice), self.login("alice").status])
        self.assertEqual(self.status(self.session("nacos", "local")), 200)
        self.start_slapd()
        self.until(200, lambda: self.status(alice))

    def test_wrong_settings_at_a_node_end_no_token_and_lock_no_account(self) -> None:
        [node] = self.cluster()
        alice = self.session("alice")
        refused = self.try_tool(MUSTER, "role", "add", "dev", "LDAP_Alice", "--server", self.address)
        self.assertIn("logs in as the user 'LDAP_alice'", refused.stdout)
        kill(node)
        [node] = self.cluster(user_attribute="mail")
        self.until(True, lambda: "the people of the LDAP directory cannot be checked" in self.logs())
        self.assertEqual(self.status(alice), 200)
        kill(node)
        (self.folder / "wrong-password").write_text("wrong")
        before = self.binds(SERVICE)
        self.cluster(bind_password_file="wrong-password")
        self.assertEqual({self.login(f"person-{number}").status for number in range(5)}, {503})
        self.assertLessEqual(self.binds(SERVICE) - before, 2)

    def test_a_silent_server_delays_only_its_own_logins_and_another_one_takes_over(self) -> None:
        self.cluster(url=f"ldaps://127.0.0.1:{self.port + 3} {self.ldaps}", timeout_ms=3000, check_seconds=300)
        alice = self.session("alice")
        self.assertIn(f"127.0.0.1:{self.port + 3}: no answer within 3000 ms", self.doctor())
        self.slapd.send_signal(signal.SIGSTOP)
        with ThreadPoolExecutor(40) as pool:
            waiting = [pool.submit(self.login, f"person-{number}") for number in range(40)]
            self.assertEqual([self.status(alice), self.login("nacos", "local").status], [200, 200])
            self.assertFalse(all(login.done() for login in waiting))
            self.assertEqual({login.result().status for login in waiting}, {503})
        self.slapd.send_signal(signal.SIGCONT)
        self.session("carol")

    def test_a_thousand_logins_cause_few_binds_and_guesses_are_limited(self) -> None:
        self.cluster(check_seconds=300)
        with ThreadPoolExecutor(200) as pool:
            self.assertEqual({answer.status for answer in pool.map(self.login, ["alice"] * 1000)}, {200})
            self.assertLessEqual(self.binds(f"uid=alice,{PEOPLE}"), 4)
            first_minute = time.time() // 60
            guesses = pool.map(lambda number: self.login("carol", f"guess-{number}").status, range(300))
            self.assertEqual(set(guesses), {403, 429})
        self.assertLessEqual(self.binds(f"uid=carol,{PEOPLE}"), (50 + 4) * (time.time() // 60 - first_minute + 1))
        self.session("alice")

    def test_no_password_is_sent_to_a_server_that_is_not_trusted_and_doctor_says_why(self) -> None:
        (self.folder / "wrong-password").write_text("wrong")

        def refuses(reason: str, **settings: object) -> None:
            [node] = self.cluster(**settings)
            self.assertEqual(self.login("alice").status, 503, settings)
            self.assertIn(reason, self.doctor())
            kill(node)

        refuses("not signed by a trusted authority", authority="other-ca.pem")
        refuses("not signed by a trusted authority", authority="other-ca.pem", url=self.ldap)
        refuses("is not for localhost", url=self.ldaps.replace("127.0.0.1", "localhost"))
        refuses("tls handshake eof", url=self.ldap.replace("ldap:", "ldaps:"))
        kill(self.slapd)
        self.configure(has_tls=False)
        self.start_slapd(self.ldap)
        refuses("set ldap.plaintext = true", url=self.ldap)
        self.assertEqual(self.binds(SERVICE), 0)

        plaintext = {"url": self.ldap, "plaintext": True}
        refuses("wrong DN or password", bind_password_file="wrong-password", **plaintext)
        refuses("not allowed", bind_dn=None, bind_password_file=None, **plaintext)
        self.cluster(roles=[f"cn=开发,{BASE} -> dev", f"cn=gone,{BASE} -> dev"], **plaintext)
        self.session("alice")
        self.assertIn(f"the group cn=gone,{BASE} of ldap.roles is not visible", self.doctor())

    def test_the_java_client_of_nacos_registers_and_subscribes(self) -> None:
        self.cluster()
        self.change(f"uid=张三,{PEOPLE}", "changetype: modify\nreplace: userPassword\nuserPassword: of-java")
        # Properties of Java have escapes for other characters than ASCII.
        self.java("Client", r"username=\u5f20\u4e09", "password=of-java")
        self.until(True, lambda: "ports [1]" in (self.folder / "java.log").read_text())
        self.assertIn("LDAP_张三", self.muster("user", "list"))

    def test_people_sign_in_to_the_console(self) -> None:
        self.cluster()
        chromium = os.environ.get("CHROMIUM") or shutil.which("chromium")
        self.run_tool("node", HERE / "console.mjs", chromium, f"http://{self.address}/nacos/ui/", PASSWORD)
        self.assertIn("user:LDAP_张三 127.0.0.1 log in web console done", self.muster("audit"))
