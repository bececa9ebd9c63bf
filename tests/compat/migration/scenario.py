"""The steps of a migration. Each is named by what it proves, and can return figures."""
# ruff: noqa: B023 - each condition is used up in the round of the loop that makes it

import concurrent.futures
import json
import time
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from typing import Any

import dubbo
from programs import PASSWORD, USER, Judge, Program
from sides import Front, Registries, Side
from testkit import eventually, free_port

# The instances of the application with the client 2.x for Java are in batches of this size.
BATCH = 10
# An instance that an operator disables, and one that leaves while its client moves. Each has a service of its own.
DISABLED, LEAVING = 7, 8


class Migration:
    def __init__(self, sides: Registries, commands: dict[str, list[Any]], is_short: bool, instances: int, stack: ExitStack) -> None:
        self.sides, self.commands, self.is_short, self.stack = sides, commands, is_short, stack
        self.instances = instances if sides.release >= (2, 1, 1) else 0
        # The record that an HTTP client leaves at Nacos stays healthy for 15 s.
        self.leavers = {"java2"} if is_short else {"java1", "java2"}
        self.nacos, self.muster, self.has_grpc = sides.nacos, sides.muster, not sides.version.startswith("1.")
        self.front, self.judge = Front(self.nacos.port), Judge()
        self.early_tokens: list[str] = []
        self.apps: dict[str, Program] = {}
        self.watchers: list[Program] = []
        self.directions = [(self.nacos, self.muster), (self.muster, self.nacos)]

    def program(self, name: str, kind: str, server: str) -> Program:
        program = Program(name, self.commands[kind], server, self.judge, self.sides.has_logins, self.sides.folder / name)
        self.stack.callback(program.kill)
        return program

    def row(self, table: str, name: str) -> dict[str, Any]:
        return next((row for row in self.sides.link().get(table, []) if row["name"].endswith(name)), {})

    def a_wrong_address_or_password_is_explained_and_changes_nothing(self) -> None:
        cases = [(f"127.0.0.1:{free_port()}", "cannot reach"), (f"127.0.0.1:{self.muster.port}", "leads to muster")]
        for address, text in cases + [(None, "refuses the login")] * self.sides.has_logins:
            done = self.sides.run("migrate", "start", *self.sides.source(address), password="wrong-password")
            assert done.returncode == 1 and text in done.stdout and "wrong-password" not in done.stdout, done.stdout
        assert "there is no link" in self.sides.migrate("status")

    def start_copies_what_nacos_stores(self) -> None:
        nacos, muster = self.nacos, self.muster
        self.sides.create_user(USER, PASSWORD)
        if self.sides.has_logins:
            self.early_tokens = [nacos.token, nacos.log_in(USER, PASSWORD)]
        path = "/v3/admin/ns/service" if nacos.is_v3 else "/v2/ns/service" if self.sides.release >= (2, 2) else "/v1/ns/service"
        # Before 2.2, a service that an operator creates is persistent.
        creates = not (2,) <= self.sides.release < (2, 2)
        for method in () if creates else ("POST", "DELETE"):
            nacos.instance(method, "guarded", 1)
        nacos.call("POST" if creates else "PUT", path, serviceName="guarded", protectThreshold=0.75, ephemeral=True)
        nacos.instance("POST", "database", 1, ephemeral=False, weight=3)
        nacos.publish("plain", "a: 1", type="yaml")
        nacos.publish("large", "x" * 90_000)
        nacos.publish("both", "of Nacos")
        muster.publish("both", "of muster")
        eventually("Nacos lists the instance", lambda: nacos.listed("database"))
        plan = self.sides.migrate("plan", *self.sides.source())
        assert "both: muster has another content" in plan and muster.config("plain") is None, plan
        assert ("tokens work on both sides" in plan) == self.sides.has_logins, plan
        self.sides.migrate("start", *self.sides.source())
        eventually("the last node has applied it", lambda: muster.config("plain") == "a: 1" and len(muster.config("large") or "") == 90_000)
        assert '"type":"yaml"' in muster.call("GET", "/v1/cs/configs", dataId="plain", group="G", show="all")
        assert muster.listed("database")[1]["weight"] == 3
        assert '"protectThreshold":0.75' in muster.call("GET", "/v1/ns/service", serviceName="guarded")

    def a_new_service_in_any_group_and_namespace_reaches_the_other_side(self) -> str:
        times = []
        for number, (one, other) in enumerate(self.directions):
            service, namespace = f"G{number}@@new", f"undeclared-{number}"
            for method, port in (("POST", 1), ("POST", 2), ("DELETE", 1), ("DELETE", 2)):
                one.instance(method, service, port, namespaceId=namespace)
                times.append(eventually(f"{method} {port}", lambda: (port in other.listed(service, namespace)) == (method == "POST")))
        return f"new service {times[0]:.1f} s to muster and {times[4]:.1f} s to Nacos, changes at most {max(times[1:4] + times[5:]):.1f} s"

    def disabled_and_unhealthy_instances_stay_so_under_a_threshold(self) -> None:
        for first, (one, other) in zip((10, 20), self.directions, strict=True):
            states = {first: (True, True), first + 1: (False, True), first + 2: (True, False)}
            for port, (healthy, enabled) in states.items():
                one.instance("POST", "guarded", port, healthy=healthy, enabled=enabled)
            self.wait_for(other, "guarded", lambda it: (it["healthy"], it["enabled"]), states)
            for port in states:
                one.instance("DELETE", "guarded", port)

    @staticmethod
    def wait_for(side: Side, service: str, read: Any, wanted: dict[int, Any]) -> None:
        eventually(f"{service} at {side.port} is {wanted}", lambda: {port: read(it) for port, it in side.listed(service).items()} == wanted)

    def persistent_instances_change_on_either_side(self) -> None:
        for port, (one, other) in enumerate(self.directions, 2):
            one.instance("POST", "database", port, ephemeral=False)
            self.wait_for(other, "database", lambda it: it["weight"], {1: 3, port: 1})
            # Other values before the link has read its copy back could be those of an old edit at Nacos. Then it asks a person.
            eventually("the link has seen both equal", lambda: self.row("services", "@@database").get("state") == "equal")
            other.instance("PUT", "database", port, ephemeral=False, weight=5)
            self.wait_for(one, "database", lambda it: it["weight"], {1: 3, port: 5})
            eventually("the link has seen both equal", lambda: self.row("services", "@@database").get("state") == "equal")
            one.instance("DELETE", "database", port, ephemeral=False)
            self.wait_for(other, "database", lambda it: it["weight"], {1: 3})

    def configurations_converge_and_the_loser_of_a_conflict_is_reported(self) -> str:
        assert self.muster.config("both") == "of Nacos" and self.row("configs", "/both")["lost_version"] == 1
        assert "muster's version 1 is in the history" in self.sides.migrate("status")
        times = []
        for number, (one, other) in enumerate(self.directions):
            name = f"new-{number}"
            for writer, reader, content in ((one, other, "1"), (one, other, "2"), (other, one, "3"), (one, other, None)):
                if content:
                    writer.publish(name, content)
                else:
                    writer.remove(name)
                times.append(eventually(f"{name} is {content}", lambda: reader.config(name) == content))
                eventually("the link has seen both equal", lambda: self.row("configs", name).get("state", "equal") == "equal")
        return f"new at Nacos {times[0]:.1f} s, all others at most {max(times[1:]):.1f} s"

    def an_edit_of_a_copy_reaches_the_original_and_an_idle_link_writes_nothing(self) -> None:
        self.muster.instance("POST", "edited", 1)
        self.nacos.instance("POST", "edited", 2)
        for side in (self.nacos, self.muster):
            self.wait_for(side, "edited", lambda it: it["enabled"], {1: True, 2: True})
        eventually("the link has seen both equal", lambda: self.row("services", "@@edited").get("state") == "equal")
        # The console of Nacos sends all values, with the mark of the copy.
        self.nacos.instance("PUT", "edited", 1, enabled=False, metadata=self.nacos.listed("edited")[1]["metadata"])
        self.wait_for(self.muster, "edited", lambda it: it["enabled"], {1: False, 2: True})
        assert "registered-at" not in self.muster.listed("edited")[1]["metadata"]
        assert self.sides.run("instance", "enable", "edited", "127.0.0.1:1").returncode == 0
        self.wait_for(self.nacos, "edited", lambda it: it["enabled"], {1: True, 2: True})
        refused = self.sides.run("instance", "disable", "edited", "127.0.0.1:2")
        assert refused.returncode == 1 and "change it there" in refused.stdout, refused.stdout
        eventually("all is equal", self.is_all_equal)
        time.sleep(1)
        writes = self.sides.writes()
        time.sleep(6)
        assert self.sides.writes() == writes > 0
        self.muster.instance("DELETE", "edited", 1)
        self.nacos.instance("DELETE", "edited", 2)

    def an_oversized_instance_does_not_block_its_service(self) -> str:
        self.muster.instance("POST", "oversized", 1, metadata={"long": "x" * 2000})
        self.muster.instance("POST", "oversized", 2)
        eventually("Nacos lists the other one", lambda: 2 in self.nacos.listed("oversized"))
        eventually("it is listed or reported", lambda: 1 in self.nacos.listed("oversized") or self.row("services", "@@oversized")["note"])
        outcome = "Nacos accepts it" if 1 in self.nacos.listed("oversized") else self.row("services", "@@oversized")["note"]
        for port in (1, 2):
            self.muster.instance("DELETE", "oversized", port)
        return outcome

    def tokens_work_on_both_sides(self) -> None:
        # Running clients have logged in before their users came to muster.
        for token in self.early_tokens:
            client = Side(self.muster.port)
            client.token = token
            client.call("GET", "/v1/ns/instance/list", serviceName="database")
        for one, other in self.directions:
            client = Side(other.port)
            assert client.send("GET", "/v1/ns/instance/list", serviceName="database").status == 403
            client.token = one.log_in(USER, PASSWORD)
            client.call("GET", "/v1/ns/instance/list", serviceName="database")

    def dubbo_applications_call_each_other_while_they_move_and_deploy(self) -> str:
        return dubbo.play(self.sides, Front(self.sides.nacos.port))

    def applications_at_nacos_are_found_on_both_sides(self) -> None:
        self.apps = {kind: self.program(kind, kind, self.front.address) for kind in self.commands if self.has_grpc or kind == "java1"}
        sides, kind = {"at-nacos": self.nacos, "at-muster": self.muster}, "java2" if self.has_grpc else "java1"
        self.watchers = [self.program(name, kind, f"127.0.0.1:{side.port}") for name, side in sides.items()]
        ports = {name: 100 + number for number, name in enumerate(self.apps)}
        wanted = {"shared": list(ports.values())}
        for name, app in self.apps.items():
            app.tell("register", "shared", ports[name])
            if name.startswith("java"):
                for service, port in ((f"{name}-disabled", DISABLED), (f"{name}-leaving", LEAVING)):
                    app.tell("register", service, port)
                    wanted[service] = [port]
        for number in range(self.instances // BATCH):
            wanted[f"batch-{number}"] = list(range(200, 200 + BATCH))
            self.apps["java2"].tell("register", f"batch-{number}", *wanted[f"batch-{number}"])
        for service, listed in wanted.items():
            # Clients ignore a list without instances.
            if not service.startswith(("shared", "batch")):
                self.muster.instance("POST", service, 1)
            eventually(f"muster lists {service}", lambda: set(listed) <= set(self.muster.listed(service)))
            for watcher in self.watchers:
                watcher.tell("watch", service)
        for app in self.apps.values():
            app.tell("look", "shared")
            eventually(f"{app.name} has a list", lambda: (app.name, "shared") in self.judge.latest)
        for service, listed in wanted.items():
            eventually("both watch", lambda: all((watcher.name, service) in self.judge.latest for watcher in self.watchers))
            for port in listed:
                if port == DISABLED:
                    self.nacos.instance("PUT", service, port, enabled=False)
                    self.judge.forbid(service, port)
                else:
                    self.judge.need(service, port)
        assert "unless you force" in self.sides.run("migrate", "finish").stdout

    def deploy(self, app: str, port: int) -> None:
        """Registers another instance, and deregisters it when all list it."""
        self.apps[app].tell("register", f"{app}-leaving", port)
        self.judge.need(f"{app}-leaving", port)
        self.leave(app, port)

    def leave(self, app: str, port: int) -> None:
        self.judge.release(f"{app}-leaving", port)
        self.apps[app].tell("deregister", f"{app}-leaving", port)
        self.judge.forbid(f"{app}-leaving", port)

    def has_copy(self, service: str, port: int) -> bool:
        hosts = json.loads(self.nacos.call("GET", "/v1/ns/instance/list", serviceName=service))["hosts"]
        return any(host["port"] == port and "registered-at" in host["metadata"] for host in hosts)

    def is_all_equal(self) -> bool:
        link = self.sides.link()
        return bool(link) and not link["error"] and all(row["state"] == "equal" for row in link["services"] + link["configs"])

    def move(self, app: str, to: str) -> None:
        if app != "go":
            printed = self.sides.migrate("move" if to == "muster" else "back", "--app", app)
            assert "1 of 1 connections have left" in printed, printed
            return
        # The client for Go does not name its application, and all programs have the same host.
        clients = self.sides.link()["clients_at_nacos" if to == "muster" else "clients_at_muster"]
        (found,) = (client["id"] for client in clients if "Go" in client["library"])
        path = f"/nacos/v3/admin/muster/migration/move?to={to}&clients={found}"
        with closing(HTTPConnection("127.0.0.1", self.muster.port)) as connection:
            connection.request("POST", path, headers=self.sides.bearer())
            answer = json.load(connection.getresponse())
        assert answer.get("moved") == 1, answer

    def grpc_apps(self) -> list[str]:
        return [name for name in self.apps if name in ("java2", "go")]

    def clients_move_to_muster_and_no_list_gets_shorter(self) -> str:
        self.front.lead_to(self.muster.port)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            moves = [pool.submit(self.move, name, "muster") for name in self.grpc_apps()]
            if self.has_grpc:
                eventually("the client has a copy at Nacos", lambda: moves[0].done() or self.has_copy("java2-leaving", LEAVING))
            leaving = [pool.submit(self.leave, name, LEAVING) for name in self.apps.keys() & self.leavers]
            for one in moves + leaving:
                one.result()
        moved = len(self.apps) - ("python" in self.apps)
        eventually("they have registered at muster", lambda: self.row("services", "@@shared").get("at_muster") == moved)
        for name in self.apps.keys() & {"java1", "java2"}:
            self.deploy(name, 20)
        return self.judge.check()

    def killing_the_node_that_reads_nacos_shortens_no_list(self) -> str:
        self.nacos.instance("POST", "shared", 30)
        self.judge.need("shared", 30)
        self.sides.nodes[0].kill()
        eventually("another node reads Nacos", lambda: self.sides.link().get("member") == 2)
        self.nacos.instance("POST", "shared", 31)
        self.judge.need("shared", 31)
        self.sides.nodes[0].start()
        self.sides.nodes[0].wait()
        assert {30, 31} <= set(self.side_of(self.sides.nodes[0].port).listed("shared"))
        eventually("the first node reads again", lambda: self.sides.link().get("member") == 1 and self.is_all_equal())
        for port in (30, 31):
            self.judge.release("shared", port)
            self.nacos.instance("DELETE", "shared", port)
            self.judge.forbid("shared", port)
        return self.judge.check()

    def side_of(self, port: int) -> Side:
        side = Side(port, is_v3=True)
        side.token = self.muster.token
        return side

    def clients_go_back_and_no_list_gets_shorter(self) -> str:
        self.front.lead_to(self.nacos.port)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: self.move(name, "nacos"), self.grpc_apps()))
        eventually("muster has only copies", lambda: self.row("services", "@@shared").get("at_muster") == 0)
        for name in self.apps.keys() & {"java1", "java2"}:
            self.deploy(name, 21)
        return self.judge.check()

    def restarting_nacos_shortens_no_list_at_muster(self) -> str:
        # The lists of a Nacos that starts are short.
        self.judge.excused |= {"at-nacos", *self.apps}
        # A beat registers the instance of an HTTP client again, and it does not tell that it was disabled.
        self.judge.forbidden["java1-disabled"] = set()
        self.sides.server.kill()
        eventually("the link says so", lambda: self.sides.link().get("error"))
        self.sides.server.start()
        self.sides.server.wait()
        ports = self.judge.needed["shared"]
        eventually("all have registered again", lambda: ports <= set(self.nacos.listed("shared")), 90)
        eventually("Nacos has the copies again", lambda: 1 in self.nacos.listed("java1-leaving"))
        # Nacos 1 can lose its persistent instances when it is killed.
        eventually("the link has read it", lambda: self.row("services", "@@database").get("state") in ("equal", "differs"))
        self.sides.migrate("resolve", "--keep", "muster", "--yes")
        eventually("all is equal", self.is_all_equal)
        assert self.muster.config("plain") and self.muster.listed("database")
        return self.judge.check()

    def the_link_stops_when_its_address_leads_to_muster(self) -> str:
        address = Front(self.nacos.port)
        self.judge.excused |= {"at-nacos", *self.apps}
        self.sides.migrate("start", *self.sides.source(address.address))
        address.lead_to(self.muster.port, closes_grpc=True)
        eventually("the link says so", lambda: "leads to muster" in (self.sides.link().get("error") or ""))
        self.sides.migrate("start", *self.sides.source())
        return self.judge.check()

    def after_the_last_move_it_is_safe_and_finish_leaves_no_copy(self) -> str:
        self.watchers[0].kill()
        self.front.lead_to(self.muster.port)
        if self.has_grpc:
            moved = self.sides.run("migrate", "move", "--share", "100")
            assert (moved.returncode == 0) == ("python" not in self.apps), moved.stdout
        if "python" in self.apps:
            assert "ignore the request" in moved.stdout, moved.stdout
            self.judge.release("shared", 100 + list(self.apps).index("python"))
            self.apps["python"].kill()
        eventually("it is safe", lambda: self.sides.migrate("status").endswith("safe to switch Nacos off\n"), 90)
        # Before Nacos 2.1.1, a client whose beat is late may have gone back, so it counts as one of Nacos for a moment.
        has_batches = self.sides.release >= (2, 1, 1)
        eventually("the link is removed", lambda: self.sides.run("migrate", "finish").returncode == 0, 0 if has_batches else 40)
        eventually("Nacos has no copy", lambda: not self.nacos.listed("shared"), 45)
        assert self.nacos.listed("database") and self.nacos.config("plain") and not self.sides.link()
        return self.judge.check()

    def steps(self) -> list[Any]:
        stored = [
            self.a_new_service_in_any_group_and_namespace_reaches_the_other_side,
            self.disabled_and_unhealthy_instances_stay_so_under_a_threshold,
            self.persistent_instances_change_on_either_side,
            self.configurations_converge_and_the_loser_of_a_conflict_is_reported,
            self.an_edit_of_a_copy_reaches_the_original_and_an_idle_link_writes_nothing,
            self.an_oversized_instance_does_not_block_its_service,
        ]
        faults = [
            self.killing_the_node_that_reads_nacos_shortens_no_list,
            self.clients_go_back_and_no_list_gets_shorter,
            self.restarting_nacos_shortens_no_list_at_muster,
            self.the_link_stops_when_its_address_leads_to_muster,
            self.after_the_last_move_it_is_safe_and_finish_leaves_no_copy,
        ]
        return [
            self.a_wrong_address_or_password_is_explained_and_changes_nothing,
            self.start_copies_what_nacos_stores,
            *[self.tokens_work_on_both_sides] * self.sides.has_logins,
            *(stored[:1] if self.is_short else stored),
            *[self.dubbo_applications_call_each_other_while_they_move_and_deploy] * (self.has_grpc and not self.is_short),
            self.applications_at_nacos_are_found_on_both_sides,
            self.clients_move_to_muster_and_no_list_gets_shorter,
            *(faults[1:2] if self.is_short else faults),
        ]
