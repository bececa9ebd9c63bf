"""People log in through Samba's Active Directory."""

from rig import PASSWORD, SERVICE_PASSWORD, Rig

BASE = "DC=corp,DC=example"
# Samba's ports cannot be changed. The test has a network namespace of its own.
LDAP, LDAPS = "ldap://127.0.0.1", "ldaps://127.0.0.1"


class Samba(Rig):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "server.key").chmod(0o600)
        options = {
            "interfaces": "lo",
            "bind interfaces only": "yes",
            "server services": "ldap",
            "tls keyfile": self.folder / "server.key",
            "tls certfile": self.folder / "server.pem",
            "tls cafile": self.folder / "ca.pem",
            "log file": self.folder / "samba-own.log",
            # Without the right to set extended attributes.
            "vfs objects": "dfs_samba4 acl_xattr xattr_tdb",
            **{name: self.folder / "run" for name in ("pid directory", "ncalrpc dir", "winbindd socket directory")},
        }
        (self.folder / "run").mkdir()
        domain = ("--realm=CORP.EXAMPLE", "--domain=CORP", "--host-name=dc", "--host-ip=127.0.0.1", "--dns-backend=NONE")
        settings = (f"--option={name}={value}" for name, value in options.items())
        self.run_tool("samba-tool", "domain", "provision", *domain, f"--targetdir={self.folder}/samba", *settings)
        self.tool("domain", "passwordsettings", "set", "--account-lockout-threshold=3")
        self.tool("user", "add", "muster", SERVICE_PASSWORD)
        for name in ("Alice.Lee", "张三", "carol", "dave"):
            self.tool("user", "add", name, PASSWORD)
        for group, members in {"team": "张三,carol,dave", "developers": "team", "platform": "Alice.Lee"}.items():
            self.tool("group", "add", group)
            self.tool("group", "addmembers", group, members)
        self.start("samba", "samba", "--interactive", "--model=single", "--configfile=samba/etc/smb.conf", start_new_session=True)
        self.until(0, lambda: self.try_tool("ldapsearch", "-x", "-H", LDAP, "-s", "base", "-b", "").returncode)

    def tool(self, *arguments: str) -> None:
        self.run_tool("samba-tool", *arguments, "--configfile=samba/etc/smb.conf")

    def test_people_log_in_with_nested_groups_until_their_accounts_end(self) -> None:
        roles = [f"CN=developers,CN=Users,{BASE} -> dev", f"CN=platform,CN=Users,{BASE} -> ROLE_ADMIN"]
        # A search from the top of the domain also returns referrals.
        settings = {"base_dn": BASE, "bind_dn": "muster@corp.example", "user_attribute": "sAMAccountName", "roles": roles}
        self.nodes({"url": f"{LDAPS} {LDAP}"} | settings)
        self.assertIn("all servers of the LDAP directory answer", self.doctor())
        alice = self.session("alice.lee")
        self.assertEqual((alice["username"], alice["globalAdmin"]), ("LDAP_Alice.Lee", True))
        self.assertEqual([self.eureka("alice.lee", password) for password in ("", "wrong")], [401, 401])
        sessions = {name: self.session(name) for name in ("张三", "carol", "dave")}
        self.assertEqual([self.status(session) for session in sessions.values()], [200] * 3)

        self.tool("user", "disable", "张三")
        self.tool("user", "setexpiry", "carol", "--days=0")
        for number in range(3):
            self.assertEqual(self.login("dave", f"wrong-{number}").status, 403)
        self.until([403] * 3, lambda: [self.status(session) for session in sessions.values()])
        self.assertEqual([self.login(name).status for name in sessions], [403] * 3)
        self.assertEqual(self.status(alice), 200)
