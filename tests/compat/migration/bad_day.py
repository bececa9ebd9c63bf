"""What must not destroy data during a migration. Each step is named by what it proves."""

import json
import shutil
import time
from collections.abc import Callable
from typing import Any

from programs import PASSWORD, USER
from scenario import Migration
from sides import Side
from testkit import eventually

# Nacos forgets an edit a minute after the client of its address has left.
EDIT_FORGOTTEN_S = 68
ROTATED = "rotated-password"
NAMES = ["changed", "of-muster", "removed", "added"]


class BadDay(Migration):
    def contents(self, side: Side) -> list[str | None]:
        return [side.config(name) for name in NAMES]

    def is_safe(self) -> bool:
        return self.sides.migrate("status").endswith("safe to switch Nacos off\n")

    def restart_nacos(self, meanwhile: Callable[[], object]) -> None:
        # Nacos's database writes its files a moment later.
        time.sleep(2)
        self.sides.server.kill()
        meanwhile()
        self.sides.server.start()
        self.sides.server.wait()
        eventually("the link reads Nacos again", lambda: not self.sides.link().get("error"), 90)

    def the_namespace_id_public_is_copied_and_two_contents_need_a_decision(self) -> None:
        self.sides.create_user(USER, PASSWORD)
        self.nacos.publish("second", "1", tenant="public")
        if not self.nacos.is_v3:
            self.nacos.publish("second", "2")
            refused = self.sides.run("migrate", "start", *self.sides.source())
            assert refused.returncode == 1 and "decide at Nacos" in refused.stdout, refused.stdout
            self.nacos.remove("second")
        self.muster.instance("POST", "own", 1, ephemeral=False)
        assert "127.0.0.1:1 of public/DEFAULT_GROUP@@own: only muster has it" in self.sides.migrate("plan", *self.sides.source())
        self.sides.migrate("start", *self.sides.source())
        assert self.muster.config("second") == "1"
        self.muster.publish("second", "3")
        eventually("it is safe", lambda: self.is_safe() and self.is_all_equal())
        assert self.nacos.is_v3 or '"content":"3"' in self.nacos.call("GET", "/v1/cs/configs", dataId="second", group="G", tenant="public", show="all")

    def details_are_copied_without_a_new_content(self) -> None:
        def description(side: Side) -> str:
            if side.is_v3:
                return json.loads(side.call("GET", "/v3/admin/cs/config", dataId="detailed", groupName="G"))["data"]["desc"]
            return json.loads(side.call("GET", "/v1/cs/configs", dataId="detailed", group="G", show="all"))["desc"]

        for number, (one, other) in enumerate(self.directions * 2):
            one.publish("detailed", "1", desc=f"text {number}", type="yaml", config_tags=f"b,a{number}")
            eventually("it is safe", lambda: self.is_safe() and self.is_all_equal())
            assert description(other) == f"text {number}"

    def it_is_not_safe_until_changed_accounts_are_copied(self) -> None:
        def logs_in(password: str) -> bool:
            return Side(self.muster.port).send("POST", "/v1/auth/login", username="late", password=password).status == 200

        changes: list[tuple[str, dict[str, str], list[bool]]] = [
            ("POST", {"password": "first"}, [True, False]),
            ("PUT", {"newPassword": "second"}, [False, True]),
            ("DELETE", {}, [False, False]),
        ]
        for method, form, working in changes:
            if method == "PUT" and self.nacos.is_v3:
                # Nacos 3.1.0 lets not even an administrator change the password of another user.
                own = Side(self.nacos.port, is_v3=True)
                own.token = own.log_in("late", "first")
                own.call(method, "/v3/auth/user", username="late", **form)
            else:
                self.sides.account(method, "user", username="late", **form)
            assert self.sides.undecided() == ["user/late"] and self.sides.run("migrate", "finish").returncode == 1
            assert "add --yes" in self.sides.run("migrate", "resolve", "--keep", "nacos").stdout
            self.sides.migrate("resolve", "--keep", "nacos", "user", "--yes")
            assert self.is_safe() and [logs_in("first"), logs_in("second")] == working

    def the_password_is_in_no_file_and_changes_without_a_new_link(self) -> None:
        self.sides.account("PUT", "user", username="nacos", newPassword=ROTATED)
        assert self.sides.run("migrate", "login", "--user", "nacos", password="wrong").returncode == 1
        assert self.sides.run("migrate", "login", "--user", "nacos", password=ROTATED).returncode == 0
        self.sides.migrate("resolve", "--keep", "muster", "user/nacos", "--yes")
        self.sides.nodes[0].kill()
        files = [file for file in self.sides.nodes[0].folder.rglob("*") if file.is_file()]
        assert files and not any(ROTATED.encode() in file.read_bytes() for file in files)
        self.sides.nodes[0].start()
        self.sides.nodes[0].wait()
        eventually("it is safe", self.is_safe)

    def a_restore_of_the_database_of_nacos_waits_for_a_person(self) -> None:
        database, copy = self.sides.server.folder / "data/derby-data", self.sides.folder / "database"
        for name in NAMES[:3]:
            self.nacos.publish(name, "old")
        self.restart_nacos(lambda: shutil.copytree(database, copy))
        self.nacos.publish("changed", "new")
        self.muster.publish("of-muster", "new")
        self.nacos.remove("removed")
        self.nacos.publish("added", "new")
        new = ["new", "new", None, "new"]
        eventually("both have it", lambda: self.contents(self.muster) == self.contents(self.nacos) == new and self.is_all_equal())
        self.restart_nacos(lambda: (shutil.rmtree(database), shutil.copytree(copy, database)))
        eventually("all are named", lambda: self.sides.undecided() == sorted(f"config/public/G/{name}" for name in NAMES))
        assert self.contents(self.muster) == new and not self.is_safe()
        self.sides.migrate("resolve", "--keep", "nacos", "config/public/G/changed", "--yes")
        self.sides.migrate("resolve", "--keep", "muster", "--yes")
        eventually("both have it", lambda: self.contents(self.muster) == self.contents(self.nacos) == ["old", *new[1:]])

    def a_restore_in_muster_waits_for_a_person(self) -> None:
        file = str(self.sides.folder / "backup")
        assert self.sides.run("snapshot", "save", file).returncode == 0
        self.nacos.publish("changed", "newer")
        self.nacos.remove("added")
        users = [f"user/{USER}"] * self.sides.has_logins
        if users:
            self.sides.account("DELETE", "user", username=USER)
            eventually("it is named", lambda: self.sides.undecided() == users)
            self.sides.migrate("resolve", "--keep", "nacos", "--yes")
        newer = ["newer", "new", None, None]
        eventually("muster has it", lambda: self.contents(self.muster) == newer and self.is_all_equal())
        restored = self.sides.run("snapshot", "restore", file, "--overwrite")
        assert restored.returncode == 0 and "migrate resolve" in restored.stdout, restored.stdout
        assert self.sides.undecided() == ["config/public/G/added", "config/public/G/changed", *users]
        time.sleep(3)
        assert self.contents(self.nacos) == newer
        self.sides.migrate("resolve", "--keep", "nacos", "--yes")
        assert self.contents(self.muster) == newer and self.is_safe()

    def an_instance_stays_disabled_when_its_client_comes_back_after_a_minute(self) -> None:
        if self.sides.has_logins:
            self.sides.account("POST", "user", username=USER, password=PASSWORD)
            assert self.sides.run("migrate", "start", *self.sides.source(), password=ROTATED).returncode == 0
        self.program("app", "java2", self.front.address).tell("register", "orders", 7)
        self.wait_for(self.muster, "orders", lambda it: it["enabled"], {7: True})
        self.nacos.instance("PUT", "orders", 7, enabled=False, weight=5)
        for side, command, pause_s in ((self.muster, "move", EDIT_FORGOTTEN_S), (self.nacos, "back", EDIT_FORGOTTEN_S)):
            self.wait_for(self.muster, "orders", lambda it: (it["enabled"], it["weight"]), {7: (False, 5)})
            self.front.lead_to(side.port)
            assert "1 of 1 connections have left" in self.sides.migrate(command, *(["--service", "orders"] if self.sides.release >= (2, 2) else ["--app", "app"]))
            time.sleep(pause_s)
        for side in (self.nacos, self.muster):
            assert [(it["enabled"], it["weight"]) for it in side.listed("orders").values()] == [(False, 5)]

    def steps(self) -> list[Any]:
        return [
            self.the_namespace_id_public_is_copied_and_two_contents_need_a_decision,
            self.details_are_copied_without_a_new_content,
            *[self.it_is_not_safe_until_changed_accounts_are_copied] * self.sides.has_logins,
            *[self.the_password_is_in_no_file_and_changes_without_a_new_link] * self.sides.has_logins,
            self.a_restore_of_the_database_of_nacos_waits_for_a_person,
            self.a_restore_in_muster_waits_for_a_person,
            *[self.an_instance_stays_disabled_when_its_client_comes_back_after_a_minute] * self.has_grpc,
        ]
