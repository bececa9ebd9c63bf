#!/usr/bin/env python3
"""Replaces a Nacos cluster with the commands of the guide, on a bad day, while Spring applications call each other. Needs root."""

import argparse
import contextlib
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from urllib.parse import urlencode

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
from deployment import (
    APPLICATIONS,
    BALANCER,
    JARS,
    MUSTER,
    NACOS,
    PORT,
    VERSION,
    Deployment,
)
from isolation import enter_new_network
from programs import CACHE, HERE, Judge, Program
from sides import COMPAT, Side, servers
from testkit import eventually, send

GUIDE = COMPAT.parents[1] / "docs/guide/migrate-from-nacos.md"
ACTIONS = ("kill", "stop_database", "start_database", "start_nacos", "set_members", "cut_off", "heal", "lead_to", "start_muster")


def until(what: str, is_true: Callable[[], object], within_s: float = 120) -> float:
    return eventually(what, is_true, within_s, pause_s=0.5)


class Rehearsal:
    """Each step is named by what it proves."""

    def __init__(self, site: Deployment) -> None:
        self.site, self.muster = site, site.muster
        # This server is never cut off or killed.
        self.nacos = site.nacos[2]
        self.judge = Judge()
        self.calls = 0
        self.has_ended = threading.Event()

    def guide(self, command: str, code: int = 0, nacos: str = NACOS[0]) -> str:
        """Runs a command that the guide has."""
        assert f"$ {command}\n" in GUIDE.read_text(), f"the guide lacks {command}"
        done = self.site.run(*command.replace("$nacos", nacos).split()[1:])
        assert done.returncode == code, (command, done.stdout)
        return done.stdout

    def until_said(self, command: str, words: str, within_s: float = 120) -> None:
        eventually(f"{command} says {words!r}", lambda: words in self.site.run(*command.split()).stdout, within_s, pause_s=2)

    def until_equal(self) -> None:
        def is_equal() -> bool:
            link = json.loads(self.muster.call("GET", "/v3/admin/muster/migration"))["nacos"]
            return not link["error"] and all(row["state"] == "equal" for row in link["services"] + link["configs"])

        until("both sides are equal", is_equal)

    def check_that_move_is_refused(self) -> None:
        """Tries for longer than the 10 s in which the link takes a new difference for a change on its way."""
        for _ in range(12):
            refusal = self.guide("muster migrate move --app orders", code=1)
            assert "configurations that differ: 1" in refusal, refusal
            time.sleep(1)

    def until_colour(self, colour: str) -> None:
        until(f"all have {colour}", lambda: all(send(port, "GET", "/colour").text == colour for port in APPLICATIONS.values()))

    def call_steadily(self) -> None:
        while not self.has_ended.wait(0.2):
            for caller, called in (("orders", "billing"), ("billing", "orders")):
                try:
                    status: object = send(APPLICATIONS[caller], "GET", f"/call/{called}").status
                except OSError as error:
                    status = error
                self.calls += 1
                if status != 200:
                    self.judge.note(f"a call of {caller} has failed: {status}")

    def the_applications_call_each_other_through_nacos(self) -> None:
        folder = self.site.folder
        subprocess.run(["javac", "-proc:none", "-cp", JARS, "-d", folder, HERE / "App.java"], check=True)
        # It stays at the first server, and reports each push.
        command = [*self.site.java, "-cp", f"{folder}:{JARS}", "App"]
        self.witness = Program("witness", command, f"{NACOS[0]}:{PORT}", self.judge, True, folder / "witness")
        self.site.stack.callback(self.witness.kill)
        for name, port in APPLICATIONS.items():
            self.witness.tell("watch", name)
            self.judge.need(name, port)
        self.until_colour("red")
        threading.Thread(target=self.call_steadily, daemon=True).start()
        self.site.stack.callback(self.has_ended.set)

    def the_plan_names_the_default_key_and_what_needs_a_look(self) -> None:
        rows = "('stale', 'G', 'a', MD5('b')), ('seeded', 'G', '\u914d\u7f6e', NULL), ('odd-group', NULL, 'a', NULL)"
        rows += ", ('odd-empty', 'G', '', NULL), ('odd-large', 'G', REPEAT('x', 11000000), NULL)"
        self.site.sql(f"SET sql_mode = ''; INSERT INTO config_info (data_id, group_id, content, md5) VALUES {rows};")
        selector = {"type": "label", "expression": "CONSUMER.label.zone = PROVIDER.label.zone"}
        self.nacos.call("POST", "/v1/ns/service", serviceName="zoned", protectThreshold=0, selector=selector)
        plan = self.guide("muster migrate plan --from $nacos --user nacos", code=1)
        for words in ("default key", "odd-group: its row", "odd-empty: its content", "odd-large: it has 11000000", "@@zoned", *NACOS):
            assert words in plan, (words, plan)
        self.site.sql("DELETE FROM config_info WHERE data_id LIKE 'odd-%';")

    def with_the_setting_the_link_starts_and_the_key_opens_only_the_routes_of_clients(self) -> None:
        self.site.start_muster("access.unsafe_token_secret_file=../nacos.key")
        client = Side(PORT, ip=self.muster.ip)
        client.token = self.nacos.token
        assert client.send("GET", "/v1/ns/instance/list", serviceName="orders").status == 403
        self.guide("muster migrate start --from $nacos --user nacos")
        assert client.config("shop.properties") == "colour=red"
        for path in ("/v1/auth/users", "/v1/core/cluster/nodes", "/v1/cs/history/configs", "/v3/admin/muster/migration"):
            assert client.send("GET", path, pageNo=1, pageSize=9, tenant="").status in (401, 403), path
        assert client.send("PUT", "/v1/auth/users", username="nacos", newPassword="another-password").status in (401, 403)
        self.until_said("doctor", "unsafe_token_secret_file")

    def rows_that_were_written_with_sql_can_be_edited_and_a_later_one_waits_for_a_decision(self) -> None:
        for name in ("stale", "seeded"):
            self.muster.publish(name, "edited")
        until("Nacos has both", lambda: self.nacos.config("stale") == self.nacos.config("seeded") == "edited")
        self.until_equal()
        self.site.sql("UPDATE config_info SET content = '\u914d\u7f6e' WHERE data_id = 'seeded';")
        self.until_said("doctor", "waits for a decision")
        assert self.site.run("migrate", "resolve", "--keep", "nacos", "--yes").returncode == 0
        # Nacos's cache has not heard of the edit, so a client would get another content by moving.
        assert self.nacos.config("seeded") == "edited"
        self.check_that_move_is_refused()
        self.until_said("migrate status", "serves another content")

    def a_new_link_starts_with_a_stale_cache_and_holds_up_a_move_at_once(self) -> None:
        # The plan names only rows with a stale MD5.
        self.site.sql("UPDATE config_info SET md5 = MD5(content) WHERE data_id = 'seeded';")
        assert self.site.run("migrate", "finish", "--force").returncode == 0
        started = self.guide("muster migrate start --from $nacos --user nacos")
        self.check_that_move_is_refused()
        assert "serves another content" in started, started
        self.nacos.publish("seeded", "\u914d\u7f6e")
        self.until_equal()

    def one_application_moves_and_another_address_of_nacos_shortens_no_list(self) -> None:
        self.site.lead_to(*MUSTER)
        self.guide("muster migrate move --app orders")
        self.guide("muster migrate status")
        assert "linked Nacos are not counted" in self.site.run("config", "status", "G/shop.properties").stdout
        # The other Nacos servers learn of the closed connection a second later.
        self.until_said("migrate status", "1 at Nacos, 1 at muster")
        assert "refuses the tokens" in self.guide("muster migrate back --share 100", code=1)
        # The link needs the load balancer only to find the members.
        self.site.lead_to(*NACOS)
        self.guide("muster migrate start --from $nacos --user nacos", nacos=BALANCER)
        self.site.lead_to(*MUSTER)

    def instances_are_copied_while_the_database_is_down(self) -> str:
        self.site.stop_database()
        self.muster.publish("shop.properties", "colour=green")
        self.until_said("migrate status", "check Nacos's database")
        self.until_said("doctor", "has stalled")
        self.witness.tell("register", "late", 1)
        added_s = until("muster lists it", lambda: self.muster.listed("late"))
        self.witness.tell("deregister", "late", 1)
        removed_s = until("muster drops it", lambda: not self.muster.listed("late"))
        self.site.start_database()
        self.until_colour("green")
        self.until_equal()
        return f"listed after {added_s:.1f} s, gone after {removed_s:.1f} s"

    def both_parts_of_a_split_cluster_are_linked(self) -> str:
        self.site.cut_off(NACOS[0])
        self.witness.tell("register", "split", 1)
        listed_s = until("muster lists it", lambda: self.muster.listed("split"))
        self.until_said("migrate status", f"all services at http://{NACOS[0]}")
        self.until_said("doctor", "cut off")
        # Nacos passes the request on to the member for this address, until it has noticed that this one is gone.
        form = {"serviceName": "split", "ip": "127.0.0.1", "port": 2}
        until("muster lists both", lambda: self.nacos.send("POST", "/v1/ns/instance", **form) and set(self.muster.listed("split")) == {1, 2})
        self.muster.instance("POST", "split", 3)
        until("both parts have the copy", lambda: all(3 in server.listed("split") for server in self.site.nacos))
        self.site.heal()
        self.until_equal()
        self.witness.kill()
        return f"listed after {listed_s:.1f} s"

    def the_rest_moves_although_a_server_is_dead(self) -> None:
        self.site.kill(NACOS[1])
        dead = f"{NACOS[1]}:{PORT} is down"
        self.until_said("migrate status", dead)
        self.nacos.publish("shop.properties", "colour=blue")
        self.until_colour("blue")
        self.until_equal()
        assert dead in self.guide("muster migrate plan --from $nacos --user nacos")
        assert dead in self.guide("muster migrate move --share 100")
        assert dead in self.guide("muster migrate status --check", code=1)
        self.site.set_members(NACOS[0], NACOS[2])
        # Nacos keeps the instances of a dead server for three minutes.
        self.until_said("migrate status", "\nsafe to switch Nacos off\n", 300)

    def it_is_not_safe_while_a_client_listens_over_http(self) -> None:
        headers = {"Content-Type": "application/x-www-form-urlencoded", "Long-Pulling-Timeout": "25000", "accessToken": self.nacos.token}
        body = urlencode({"Listening-Configs": f"stale\x02G\x02{hashlib.md5(b'edited').hexdigest()}\x01"})
        listener = threading.Thread(target=send, args=(PORT, "POST", "/nacos/v1/cs/configs/listener", headers, body, NACOS[0]))
        listener.start()
        self.until_said("migrate status", "clients that use Nacos: 1")
        self.nacos.publish("stale", "last")
        listener.join()
        self.until_equal()

    def no_configuration_differs_and_the_applications_work_without_nacos(self) -> str:
        self.guide("muster migrate status --check")
        self.guide("muster migrate finish")
        rows = dict(line.split("\t") for line in self.site.sql("SELECT data_id, content FROM config_info;").splitlines())
        assert len(rows) == 3 and rows == {name: self.muster.config(name) for name in rows}, rows
        for name in (*NACOS, "database"):
            self.site.kill(name)
        self.muster.publish("shop.properties", "colour=white")
        self.until_colour("white")
        # Longer than the cache of Spring's load balancer.
        time.sleep(40)
        assert all(port in self.muster.listed(name) for name, port in APPLICATIONS.items())
        return f"{self.calls} calls"

    def steps(self) -> list[Callable[[], str | None]]:
        return [
            self.the_applications_call_each_other_through_nacos,
            self.the_plan_names_the_default_key_and_what_needs_a_look,
            self.with_the_setting_the_link_starts_and_the_key_opens_only_the_routes_of_clients,
            self.rows_that_were_written_with_sql_can_be_edited_and_a_later_one_waits_for_a_decision,
            self.a_new_link_starts_with_a_stale_cache_and_holds_up_a_move_at_once,
            self.one_application_moves_and_another_address_of_nacos_shortens_no_list,
            self.instances_are_copied_while_the_database_is_down,
            self.both_parts_of_a_split_cluster_are_linked,
            self.the_rest_moves_although_a_server_is_dead,
            self.it_is_not_safe_while_a_client_listens_over_http,
            self.no_configuration_differs_and_the_applications_work_without_nacos,
        ]

    def play(self, step: Callable[[], str | None]) -> None:
        begun = time.monotonic()
        figures = step()
        assert not self.judge.faults, (self.judge.faults, self.judge.first_at)
        print(f"ok {time.monotonic() - begun:3.0f} s  {step.__name__.replace('_', ' ')}" + (f": {figures}" if figures else ""), flush=True)


def keep(site: Deployment) -> None:
    """Carries out the actions that are written to a pipe, until the process is stopped."""
    pipe = site.folder / "control"
    os.mkfifo(pipe)
    print(f"ready; enter with `nsenter --net --target {os.getpid()}`, and write actions to {pipe.resolve()}", flush=True)
    while True:
        for action, *arguments in filter(None, map(str.split, pipe.read_text().splitlines())):
            try:
                assert action in ACTIONS, f"the actions are {ACTIONS}"
                getattr(site, action)(*arguments)
                print("done", action, flush=True)
            except (AssertionError, KeyError, TypeError, subprocess.CalledProcessError) as error:
                print("FAILED", action, error, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=Path, help="the program")
    parser.add_argument("--keep", action="store_true", help="only start the servers and the applications, and keep them running")
    given = parser.parse_args()
    for name in (f"nacos-{VERSION}", "spring-shop"):
        servers.install(name)
    folder = CACHE / "migration/rehearsal"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f"the logs are in {folder}", flush=True)
    enter_new_network()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with contextlib.ExitStack() as stack:
        site = Deployment(given.muster.resolve(), folder, stack)
        site.set_up()
        if given.keep:
            keep(site)
        rehearsal = Rehearsal(site)
        for step in rehearsal.steps():
            rehearsal.play(step)


if __name__ == "__main__":
    main()
