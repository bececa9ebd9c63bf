"""The mishaps of applications, nodes and links. Each scene asserts that its mishap has happened."""

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import diagnoses
from clusters import PASSWORD, USER, Muster, until
from jvms import Jvm
from limits import UNTIL_NEXT_POLL, Limits
from network import ROUTER, Process
from recording import Measure
from scene import scene
from stage import PLACES, WAYS, Stage
from testkit import LONG_LEASE, kill


@contextmanager
def paused(*processes: Process) -> Iterator[None]:
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    try:
        yield
        assert all("State:\tT" in Path(f"/proc/{process.pid}/status").read_text() for process in processes), "a process has run"
    finally:
        for process in processes:
            process.send_signal(signal.SIGCONT)


@scene()
def stalled_provider(stage: Stage) -> None:
    """The network of each service's only provider stalls for 3 s, five times."""
    stage.open_applications()
    lost = 0
    with stage.period("stalls"):
        # Heartbeats and probes come every 5 s, so each stall meets them at another moment.
        for _ in range(5):
            stage.network.cut(stage.site.provider_machine)
            time.sleep(3)
            lost += stage.network.heal()
            time.sleep(6)
        stage.ask_doctor(diagnoses.FEW_SILENT_INSTANCES)
    assert lost > 0


@scene()
def paused_provider(stage: Stage) -> None:
    """The JVM of each service's only provider pauses for 10 s, twice."""
    stage.open_applications()
    with stage.period("pauses"):
        for _ in range(2):
            with paused(*(jvm.process for jvm in stage.site.providers)):
                time.sleep(10)
            time.sleep(7)
        stage.ask_doctor(diagnoses.FEW_SILENT_INSTANCES)


# The lease of a client 1.x lasts 15 s.
@scene(Limits(stale_s=15), Limits(stale_s=15))
def dead_machine(stage: Stage) -> None:
    """A machine with one of two providers of each service dies."""
    stage.open_applications()
    stage.add_second_providers()
    with stage.period("dead"):
        stage.network.cut(stage.site.provider_machine)
        for group, place, _ in stage.callers():
            stage.note(stage.service(group, place), "dead", group.first_port + place)
        time.sleep(30)
        stage.ask_doctor(diagnoses.FEW_SILENT_INSTANCES)
        time.sleep(10)
    assert stage.network.heal() > 0


class HealthUrl(BaseHTTPRequestHandler):
    """Answers as `ANSWERS` says for its port."""

    FAST, SLOW, BROKEN = 5001, 5002, 5003
    ANSWERS = ((FAST, 0.0, 200), (SLOW, 0.6, 200), (BROKEN, 0.0, 503))

    def do_GET(self) -> None:
        _, delay_s, status = next(answer for answer in self.ANSWERS if answer[0] == self.connection.getsockname()[1])
        self.server.checks += 1
        time.sleep(delay_s)
        # The registry may have given up.
        with suppress(OSError):
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@scene()
def slow_health_url(stage: Stage) -> None:
    """The health URL of a persistent instance answers 200 after 0.6 s."""
    service, api = f"{stage.name}.database", stage.cluster.api(stage.cluster.nodes[0])
    with ExitStack() as stack:
        servers = {port: stack.enter_context(ThreadingHTTPServer((ROUTER, port), HealthUrl)) for port, _, _ in HealthUrl.ANSWERS}
        for port, server in servers.items():
            server.checks = 0
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
            instance = {"serviceName": service, "ip": ROUTER, "port": port, "ephemeral": False}
            until("the instance is registered", lambda instance=instance: api.send("POST", "/v1/ns/instance", **instance).status == 200)
            stack.callback(api.send, "DELETE", "/v1/ns/instance", **instance)
        check = {"type": "HTTP", "path": "/health", "headers": "", "expectedResponseCode": 200}
        api.call("PUT", "/v1/ns/cluster", serviceName=f"DEFAULT_GROUP@@{service}", clusterName="DEFAULT", checkPort=80, useInstancePort4Check=True, healthChecker=check)
        stage.open_applications()
        for group, _, app in stage.callers():
            group.callers.tell("watch", app, service)
        stage.note(service, "alive", HealthUrl.FAST)
        # The checks decide only if this one leaves the lists.
        stage.note(service, "dead", HealthUrl.BROKEN)
        stage.wait_until_right()
        stage.note(service, "alive", HealthUrl.SLOW)
        stage.ask_doctor(diagnoses.HEALTHY)
        stage.watch("checks", 20)
        assert servers[HealthUrl.SLOW].checks >= 3


@scene()
def silent_dubbo_providers(stage: Stage) -> None:
    """Ten of eleven Dubbo providers fall silent, so that muster holds their removal. A call to one of them counts as failed."""
    site, silent_count = stage.site, 10
    registries = {way: f"nacos://{site.servers[way].replace(',', '?backup=', 1)}" for way in WAYS}
    registries = {way: f"{url}{'&' if '?' in url else '?'}username={USER}&password={PASSWORD}" for way, url in registries.items()}
    healthy, silent, consumers = (Jvm(stage.network, stage.network.add(f"dubbo-{name}"), "dubbo") for name in ("healthy", "silent", "consumers"))
    consumers.recording = stage.recording

    def have_called(error: str) -> bool:
        return len({call.app for call in list(stage.recording.calls) if call.error == error}) == len(WAYS)

    try:
        healthy.tell("provide", "healthy", registries["direct"], 1)
        silent.tell("provide", "silent", registries["direct"], silent_count)
        consumers.tell("consume", *(word for way in WAYS for word in (f"dubbo-{way}-0", registries[way])))
        until("the consumers call both providers", lambda: have_called("") and have_called("answered by silent"))
        # The consumers still reach them. Otherwise Dubbo would avoid them by itself, and nobody would see what the registry offers.
        stage.network.cut(silent.machine, stage.cluster.nodes)
        time.sleep(40)
        if isinstance(stage.cluster, Muster):
            until("muster holds them", lambda: stage.cluster.held_instances() >= silent_count, 30)
        stage.ask_doctor(diagnoses.SILENT_INSTANCES)
        stage.watch("silent", 15)
        consumers.tell("rest")
        assert stage.network.heal() > 0
    finally:
        for jvm in (healthy, silent, consumers):
            kill(jvm.process)


WITHOUT_NGINX = "No request reaches a registry for 3 s, and chance decides how many calls fall into that time."


# The clients of a way make 2.5 calls and 0.5 writes a second.
@scene(nginx=Limits(calls=8, writes=2, short_s=1.5, stale_s=0.3, above_nacos=dict.fromkeys([Measure.FAILED_CALLS, Measure.FAILED_WRITES], WITHOUT_NGINX)))
def restarted_nginx(stage: Stage) -> None:
    """nginx is killed, and starts again after 3 s."""
    stage.open_applications()
    with stage.period("restart"):
        stage.site.nginx.kill()
        stage.ask_doctor(diagnoses.HEALTHY)
        time.sleep(3)
        stage.cluster.start_nginx()
        time.sleep(15)
    stage.watch("afterwards", 12)
    assert any(call.error for call in stage.recording.calls), "no client has missed nginx"


PAUSE_S = 20


# A new client 1.x has polled two random nodes, and only those push to it. If both polls and the next one meet the node that pauses, its lists
# are stale for the whole pause. That is rare on both sides, but one such client would decide a single play.
@scene(Limits(calls=11, writes=4, stale_s=6, stale_configs_s=6.9), Limits(calls=10, writes=3, stale_s=5, stale_configs_s=8.9), plays=3)
def paused_node(stage: Stage) -> None:
    """A node pauses for 20 s. At muster, it is the leader."""
    stage.open_applications()
    stage.spread_calls()
    node = stage.cluster.leader()
    stage.reachable.remove(node)
    with stage.period("pause"):
        with paused(stage.cluster.services[node].process):
            time.sleep(PAUSE_S / 2)
            stage.ask_doctor(diagnoses.HUNG_NODE)
            time.sleep(PAUSE_S / 2)
        time.sleep(15)
    stage.watch("afterwards", 12)


WRITES_AT_CUT = {Measure.FAILED_WRITES: "A write fails at the cut-off node until that node has noticed the cut, or a gRPC client has moved. Nacos writes to its database."}


# A client 1.x that knows all nodes polls a random one every 10 s. In the 35 s from the change of a list to the end of the partition, each
# of the three callers can go back at every second poll.
@scene(
    Limits(calls=1, writes=2, stale_s=15, stale_configs_s=10, steps_back=6, above_nacos=WRITES_AT_CUT),
    Limits(writes=2, stale_s=10, stale_configs_s=10, above_nacos=WRITES_AT_CUT),
)
def partition(stage: Stage) -> None:
    """A node is cut off from the other two for 45 s. At muster, it is the leader. A configuration is created meanwhile."""
    # It changes only once, because a client 1.x ignores the answer to a poll if it has had a push since the poll before.
    quiet = f"{stage.name}.quiet"
    stage.versioned_services.append(quiet)
    stage.open_applications()
    node = stage.cluster.leader()
    stage.reachable.remove(node)
    with stage.period("partition"):
        stage.network.cut(node, stage.reachable)
        time.sleep(10)
        stage.ask_doctor(diagnoses.CUT_LINKS)
        stage.changed_configs = [stage.changing, stage.late]
        ends_at = time.monotonic() + 35
        until("the majority takes a change of a list", lambda: stage.change(quiet, 2), 30)
        time.sleep(max(ends_at - time.monotonic(), 0))
        assert stage.recording.facts_about(stage.late), "the majority has taken no change"
        assert stage.network.heal() > 0
        time.sleep(15)
    stage.watch("afterwards", 12)


@scene()
def new_password(stage: Stage) -> None:
    """The applications' password is changed, at muster with `--keep-logins`. After 45 s, a node restarts."""
    cluster, user = stage.cluster, "rotated"
    cluster.create_user(user)
    stage.login = [user, PASSWORD]
    stage.open_applications()
    with stage.period("change"):
        cluster.rotate_password(user, "another-password")
        stage.ask_doctor(diagnoses.HEALTHY)
        time.sleep(45)
    node = cluster.leader()
    assert cluster.can_log_in(node, user, "another-password"), "the password has not changed"
    with stage.period("restart"):
        cluster.stop(node)
        cluster.start(node)
        cluster.wait_for_all()
        time.sleep(15)
    stage.watch("afterwards", 12)


@scene(Limits(calls=1, **UNTIL_NEXT_POLL), Limits(calls=1, **UNTIL_NEXT_POLL))
def killed_node(stage: Stage) -> None:
    """A node gets SIGKILL, and stays down. At muster, it is the leader."""
    stage.open_applications()
    node = stage.cluster.leader()
    with stage.period("failure"):
        stage.cluster.kill(node)
        time.sleep(30)
    stage.ask_doctor(diagnoses.STOPPED_NODE)
    stage.watch("afterwards", 12)


@scene(Limits(stale_s=5), Limits(stale_s=5))
def rolling_restart(stage: Stage) -> None:
    """One node after the other gets SIGTERM and starts again. The next one follows 10 s after it is back."""
    stage.open_applications()
    with stage.period("restarts"):
        for node in stage.cluster.nodes:
            stage.cluster.stop(node)
            stage.cluster.start(node)
            stage.cluster.wait_for_all()
            stage.ask_doctor(diagnoses.HEALTHY)
            time.sleep(10)
    stage.watch("afterwards", 12)


POWER_OFF_S = 5


# The clients of a way make 2.5 calls a second, and should be served again 5 s after the power is back. A client 1.x polls every 10 s.
@scene(Limits(calls=25, writes=None, stale_s=12), Limits(calls=25, writes=None, stale_s=12))
def power_failure(stage: Stage) -> None:
    """All nodes get SIGKILL, and start again after 5 s."""
    stage.open_applications()
    with stage.period("outage"):
        stage.cluster.kill(*stage.cluster.nodes)
        time.sleep(POWER_OFF_S)
        stage.cluster.start(*stage.cluster.nodes)
        time.sleep(30)
    stage.ask_doctor(diagnoses.HEALTHY)
    stage.watch("afterwards", 12)


@scene(Limits(calls=2, writes=None, **UNTIL_NEXT_POLL), Limits(calls=2, writes=None, **UNTIL_NEXT_POLL))
def two_nodes_down(stage: Stage) -> None:
    """Two nodes get SIGKILL, and stay down."""
    stage.open_applications()
    stage.watch_health()
    with stage.period("failure"):
        # A dying process accepts connections for a moment. A client 1.x whose long poll gets one reports DOWN, whatever the server is.
        dying = ", ".join(node.ip for node in stage.cluster.nodes[:2])
        stage.network.set_rules(f"ip daddr {{ {dying} }} tcp flags syn reject with tcp reset")
        stage.cluster.kill(*stage.cluster.nodes[:2])
        time.sleep(25)
    stage.ask_doctor(diagnoses.STOPPED_NODE)
    stage.watch("alone", 45)


# The clients of a way make 2.5 calls a second.
@scene(Limits(calls=21, writes=None, stale_s=17), Limits(calls=31, writes=None, stale_s=18))
def last_node_restarts(stage: Stage) -> None:
    """Two nodes are down, and the third restarts. After 40 s, new applications start, which have no local copies."""
    cluster = stage.cluster
    unread = {app: f"{stage.name}.unread.{app}" for _, _, app in stage.callers()}
    stage.publish(*unread.values())
    stage.open_applications()
    with stage.period("restart"):
        cluster.kill(*cluster.nodes[:2])
        time.sleep(10)
        cluster.stop(cluster.nodes[2])
        cluster.start(cluster.nodes[2])
        time.sleep(40)
    stage.ask_doctor(diagnoses.STOPPED_NODE)
    with stage.period("new applications"):
        for group, place, app in stage.callers():
            newcomer = f"{group.name}-new{place}"
            group.callers.tell("open", newcomer, group.servers, *stage.login)
            group.callers.tell("start", newcomer, stage.service(group, place), unread[app])
            time.sleep(1)
        time.sleep(10)
    until("each start has ended", lambda: sum(call.kind == "start" for call in list(stage.recording.calls)) == len(stage.groups) * len(PLACES))


# A client 2.4.3 gets an empty list for each lookup that subscribes again before the provider has registered again.
@scene(Limits(calls=35, writes=None, short_s=1, stale_s=8), Limits(calls=35, writes=None, short_s=1, stale_s=8), has_logins=False)
def lost_volumes(stage: Stage) -> None:
    """All nodes start again with empty disks, and Nacos with an empty database. Access control is off, because the users are lost too."""
    cluster = stage.cluster
    stage.open_applications()
    stage.changed_configs = []
    with stage.period("outage"):
        cluster.kill(*cluster.nodes)
        cluster.erase()
        cluster.start(*cluster.nodes)
        cluster.wait_for_all()
        time.sleep(20)
    stage.ask_doctor(diagnoses.HEALTHY)
    stage.watch("empty", 20)
    api = cluster.api(cluster.nodes[0])
    assert api.config(stage.constant) is None, "the cluster has kept its data"

    def all_have(numbers: list[int]) -> bool:
        return all(subjects[stage.constant][-1].numbers == numbers for subjects in stage.recording.histories().values())

    api.publish(stage.constant, "2")
    until("the listeners get the restored configuration", lambda: all_have([2]))
    api.remove(stage.constant)
    until("the listeners hear of a real deletion", lambda: all_have([]))


# A gRPC client needs as long to leave a dead machine as a paused node. A long poll at that machine ends after 32 s.
@scene(None, Limits(calls=10, writes=3, stale_s=5, stale_configs_s=15))
def dead_node_machine(stage: Stage) -> None:
    """The machine of a node dies, so its connections hang. At muster, it is the leader. No client 1.x may report the server as DOWN."""
    stage.open_applications()
    stage.add_second_providers()
    stage.watch_health()
    node = stage.cluster.leader()
    with stage.period("failure"):
        stage.network.cut(node)
        stage.cluster.kill(node)
        time.sleep(50)
    stage.ask_doctor(diagnoses.DEAD_MACHINE)
    stage.watch("afterwards", 12)
    assert stage.network.heal() > 0


# Twice `dead-node-machine`.
@scene(None, Limits(calls=20, writes=None, stale_s=10))
def two_node_machines_dead(stage: Stage) -> None:
    """The machines of two nodes die. No client 1.x may report the server as DOWN."""
    stage.open_applications()
    stage.watch_health()
    with stage.period("failure"):
        for node in stage.cluster.nodes[:2]:
            stage.network.cut(node)
        stage.cluster.kill(*stage.cluster.nodes[:2])
        time.sleep(50)
    stage.ask_doctor(diagnoses.DEAD_MACHINE)
    stage.watch("afterwards", 20)
    assert stage.network.heal() > 0


# No node serves for about 15 s: while the last two stop, and while the first waits for them.
# A client 2.4.3 that has just moved to a node that stops too throws instead of using its copy, until a node serves. Two of its three
# callers can meet that. After each further move, one call gets an empty list.
@scene(Limits(calls=38, writes=None, short_s=6), Limits(calls=40, writes=None, short_s=6))
def early_node(stage: Stage) -> None:
    """A node stops, a service gets its first instances, and the other nodes stop. The first node starts 45 s before them."""
    cluster, newer = stage.cluster, f"{stage.name}.newer"
    early, *late = cluster.nodes
    stage.open_applications()
    stage.stop_changes()
    cluster.stop(early)
    for port in range(5001, 5005):
        instance = {"serviceName": newer, "ip": "10.0.2.1", "port": port, "metadata": LONG_LEASE}
        # Nacos refuses some registrations until it has noticed that a node is gone.
        until("the instance is registered", lambda instance=instance: cluster.api(late[0]).send("POST", "/v1/ns/instance", **instance).status == 200)
        stage.note(newer, "alive", port)
    for group, _, app in stage.callers():
        group.callers.tell("watch", app, newer)
    stage.wait_until_right()
    with stage.period("restart"):
        cluster.stop(*late)
        cluster.start(early)
        time.sleep(35)
        stage.ask_doctor(diagnoses.STOPPED_NODE)
        time.sleep(10)
        cluster.start(*late)
        cluster.wait_for_all()
        time.sleep(15)
    stage.watch("afterwards", 12)


# The callers that were connected to another node can each lose a call.
@scene(Limits(calls=5, writes=None), None)
def cut_off_node(stage: Stage) -> None:
    """For 30 s, a node reaches only the callers, and they reach only that node. Its lists must keep the providers."""
    stage.open_applications()
    stage.add_second_providers()
    stage.stop_changes()
    node, *others = stage.cluster.nodes
    callers, far = (", ".join(it.ip for it in machines) for machines in ([group.callers.machine for group in stage.groups], others))
    refused = [f"ip saddr {{ {callers} }} ip daddr {{ {far} }}", f"ip saddr {stage.site.provider_machine.ip} ip daddr {node.ip}"]
    with stage.period("cut"):
        # The majority hears no beats from the callers' machines, and would push lists without their instances.
        pushes = f"ip saddr {{ {far} }} ip daddr {{ {callers} }} meta l4proto udp drop"
        stage.network.set_rules(*(f"{rule} meta l4proto tcp reject with tcp reset" for rule in refused), pushes)
        stage.network.cut(node, [*others, stage.site.provider_machine])
        time.sleep(20)
        stage.ask_doctor(diagnoses.CUT_LINKS)
        time.sleep(10)
    assert stage.network.heal() > 0
