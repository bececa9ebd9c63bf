"""The applications of a scene, and the changes that they have to follow."""

import contextlib
import http.client
import subprocess
import threading
import time
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import count

from clusters import PASSWORD, USER, Cluster, Muster, host_name, until
from diagnoses import Diagnosis
from jvms import Jvm
from network import Machine
from proxy import GRPC_PORT, PORT
from recording import GRACE_S, Fact, Period, Recording, group_of
from sides import Side
from testkit import LONG_LEASE

LIBRARIES = ("1.4.8", "2.4.3")
WAYS = ("direct", "nginx")
# One for each node.
PLACES = range(3)
CHANGE_EVERY_S = 3


def until_none(what: str, find: Callable[[], Collection[object]]) -> None:
    with contextlib.suppress(AssertionError):
        until(what, lambda: not find(), 60)
        return
    raise AssertionError(f"before the mishap, these {what}: {list(find())[:5]}")


@dataclass(frozen=True)
class Group:
    """Three providers and three callers with one library and one way to the cluster."""

    name: str
    way: str
    servers: str
    providers: Jvm
    callers: Jvm
    first_port: int


class Site:
    """What the scenes of one lane share. The JVMs start only once."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.network, self.nginx = cluster, cluster.network, cluster.nginx
        entries = {"direct": cluster.nodes, "nginx": [self.nginx.machine]}
        self.servers = {way: ",".join(f"{host_name(machine)}:{PORT}" for machine in machines) for way, machines in entries.items()}
        self.provider_machine = self.network.add("providers")
        self.providers = [Jvm(self.network, self.provider_machine, library) for library in LIBRARIES]
        self.groups: list[Group] = []
        for library, providers in zip(LIBRARIES, self.providers, strict=True):
            for way in WAYS:
                callers = Jvm(self.network, self.network.add(f"callers-{library}-{way}"), library)
                self.groups.append(Group(f"{library}-{way}", way, self.servers[way], providers, callers, 8000 + 10 * len(self.groups)))
        self.jvms = [*self.providers, *(group.callers for group in self.groups)]


class Stage:
    """One scene. Its cluster and its clients are new."""

    def __init__(self, site: Site, name: str, ways: Collection[str]) -> None:
        self.site, self.cluster, self.network, self.name = site, site.cluster, site.network, name
        self.groups = [group for group in site.groups if group.way in ways]
        self.recording = Recording()
        # Undoes what a scene has done to the machines.
        self.cleanup = contextlib.ExitStack()
        self.login = [USER, PASSWORD] if self.cluster.has_logins else []
        # A service whose only instance gets new versions, a configuration that does too, one that stays, and one that does not exist yet.
        self.release, self.changing, self.constant, self.late = (f"{name}.{it}" for it in ("release", "changing", "constant", "late"))
        self.versioned_services, self.changed_configs = [self.release], [self.changing]
        # The nodes to which changes are sent.
        self.reachable = list(self.cluster.nodes)
        self.has_ended = threading.Event()
        self.changers: list[threading.Thread] = []
        for jvm in site.jvms:
            jvm.recording = self.recording

    def note(self, subject: str, kind: str, number: int) -> None:
        self.recording.facts.append(Fact(time.time(), subject, kind, number))

    def callers(self) -> Iterator[tuple[Group, int, str]]:
        return ((group, place, f"{group.name}-{place}") for group in self.groups for place in PLACES)

    def service(self, group: Group, place: int) -> str:
        return f"{self.name}.{group.name}.{place}"

    def each_group(self, act: Callable[[Group], None]) -> None:
        with ThreadPoolExecutor() as threads:
            list(threads.map(act, self.groups))

    def change(self, subject: str, version: int) -> bool:
        """Sends a version to one node after the other, until one acknowledges it."""
        nodes = [node for node in self.reachable if node in self.cluster.running()]
        for node in nodes:
            with contextlib.suppress(OSError, http.client.HTTPException):
                if self.write(self.cluster.api(node), subject, version) == 200:
                    self.note(subject, "version", version)
                    return True
        return False

    def write(self, api: Side, subject: str, version: int) -> int:
        if subject in self.versioned_services:
            metadata = LONG_LEASE | {"version": str(version)}
            return api.send("POST", "/v1/ns/instance", serviceName=subject, ip="10.0.2.1", port=80, metadata=metadata).status
        return api.send("POST", "/v1/cs/configs", dataId=subject, group="G", content=version).status

    def keep_changing(self, subjects: Callable[[], list[str]]) -> None:
        for version in count(2):
            if self.has_ended.wait(CHANGE_EVERY_S):
                return
            for subject in subjects():
                is_accepted = self.change(subject, version)
                # Callers miss a refused registration too. Otherwise a longer outage would give fewer stale lists.
                if not is_accepted and subject in self.versioned_services:
                    self.note(subject, "version", version)

    def stop_changes(self) -> None:
        """For scenes in which a node cannot learn of changes, and so is bound to be stale."""
        self.has_ended.set()
        for changer in self.changers:
            changer.join()
        time.sleep(GRACE_S)

    def publish(self, *subjects: str) -> None:
        """Creates the first version of each subject."""
        for subject in subjects:
            until(f"{subject} exists", lambda subject=subject: self.change(subject, 1))

    def open_applications(self) -> None:
        """Starts the providers and the callers, and waits until all callers have the right lists and configurations."""
        self.publish(*self.versioned_services, self.changing, self.constant)
        for place in PLACES:
            self.steer_to(self.cluster.nodes[place])
            for group in self.groups:
                group.providers.tell("open", f"{group.name}-{place}", group.servers, *self.login)
                group.providers.tell("register", f"{group.name}-{place}", self.service(group, place), group.first_port + place)
                self.note(self.service(group, place), "alive", group.first_port + place)
        for place in PLACES:
            self.steer_to(self.cluster.nodes[place])
            self.each_group(lambda group, place=place: self.open_caller(group, place))
        self.network.set_rules()
        self.check_spread()
        self.wait_until_right()
        for subjects in (lambda: [self.release], lambda: self.changed_configs):
            self.changers.append(threading.Thread(target=self.keep_changing, args=(subjects,), daemon=True))
            self.changers[-1].start()
        for group, place, app in self.callers():
            group.callers.tell("call", app, self.service(group, place), self.constant, place)
        self.warm_up()

    def steer_to(self, node: Machine) -> None:
        """Lets direct gRPC clients connect only to this node. nginx takes the nodes in turn by itself."""
        allowed = f"ip saddr != {{ {', '.join(it.ip for it in [self.site.nginx.machine, *self.cluster.nodes])} }}"
        others = ", ".join(other.ip for other in self.cluster.nodes if other != node)
        self.network.set_rules(f"{allowed} ip daddr {{ {others} }} tcp dport {GRPC_PORT} tcp flags syn reject with tcp reset")

    def open_caller(self, group: Group, place: int) -> None:
        app = f"{group.name}-{place}"
        group.callers.tell("open", app, group.servers, *self.login)
        if group.name == "1.4.8-direct":
            # Otherwise a mishap of one node could hit all three configuration clients, or none.
            group.callers.tell("begin-at", app, place)
        for service in (*self.versioned_services, *(self.service(group, other) for other in PLACES)):
            group.callers.tell("watch", app, service)
        for config in (self.changing, self.constant, self.late):
            group.callers.tell("listen", app, config)

    def check_spread(self) -> None:
        """Each node must have gRPC clients of each way. Otherwise its loss could hit nobody."""
        machines = [self.site.nginx.machine] if any(group.way == "nginx" for group in self.groups) else []
        for group in self.groups:
            if group.name == "2.4.3-direct":
                machines += [group.callers.machine, self.site.provider_machine]
        for machine in machines:
            open_ones = subprocess.run(machine.inside("ss", "-Htn", "state", "established"), text=True, stdout=subprocess.PIPE, check=True).stdout
            assert all(f"{node.ip}:{GRPC_PORT}" in open_ones.replace("]", "") for node in self.cluster.nodes), open_ones

    def wait_until_right(self) -> None:
        until_none("views are wrong", lambda: self.recording.wrong_views(time.time() + GRACE_S))

    def warm_up(self) -> None:
        """Waits until each group has made each kind of call, and each caller has followed a change of each kind."""
        calls = {(group.name, kind) for group in self.groups for kind in ("query", "read", "register", "publish")}
        changes = {(app, subject) for _, _, app in self.callers() for subject in (self.release, self.changing)}
        until_none("calls have not worked", lambda: calls - {(group_of(it.app), it.kind) for it in list(self.recording.calls) if not it.error})
        until_none("changes have not arrived", lambda: changes - {(it.app, it.subject) for it in list(self.recording.views) if sum(it.numbers) > 1})

    def add_second_providers(self) -> None:
        """Gives each service an instance on the machine of its callers, because muster never takes the last one on a suspicion."""
        for group, place, app in self.callers():
            group.callers.tell("register", app, self.service(group, place), 6000 + place)
            self.note(self.service(group, place), "alive", 6000 + place)
        self.wait_until_right()

    def spread_calls(self) -> None:
        """Lets exactly a third of the queries and registrations of the direct callers 1.x begin at each node, instead of a random share."""
        for group, _, app in self.callers():
            if group.name == "1.4.8-direct":
                group.callers.tell("take-turns", app)

    def watch_health(self) -> None:
        """Counts the time in which the callers 1.x report the server as DOWN."""
        for group, _, app in self.callers():
            if group.name.startswith("1."):
                group.callers.tell("health", app)

    def ask_doctor(self, expected: Diagnosis) -> None:
        """Runs `muster doctor` while the scene goes on. Its output is checked at the end, and kept in the lane's folder."""
        if not isinstance(self.cluster, Muster):
            return
        doctor = self.cluster.doctor()

        def check() -> None:
            output, _ = doctor.communicate()
            (self.network.folder / f"doctor-{self.name}.log").write_text(output)
            expected.check(output)

        self.cleanup.callback(check)

    @contextlib.contextmanager
    def period(self, name: str) -> Iterator[None]:
        """Counts what happens in the block. In a period called `afterwards`, no call may fail and no list be short."""
        begin = time.time()
        yield
        self.recording.periods.append(Period(name, begin, time.time()))

    def watch(self, name: str, seconds: float) -> None:
        with self.period(name):
            time.sleep(seconds)

    def close(self) -> None:
        self.has_ended.set()
        for command in ("rest", "close"):
            with ThreadPoolExecutor(len(self.site.jvms)) as threads:
                list(threads.map(lambda jvm, command=command: jvm.tell(command), self.site.jvms))
        for changer in self.changers:
            changer.join()
        self.cleanup.close()
