"""The mishaps. The first line of a scene's description goes into the manual. Each scene asserts that its mishap has happened."""

import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from clusters import PASSWORD, USER, Muster, until
from jvms import Jvm
from network import ROUTER, Process
from recording import GRACE_S, Measure
from stage import PLACES, WAYS, Stage
from testkit import kill


@dataclass(frozen=True)
class Scene:
    name: str
    play: Callable[[Stage], None]
    # False if a majority is missing at some time, for some clients. Failed writes are then not compared.
    has_majority: bool
    has_logins: bool
    # The most that muster may have in a period, however much Nacos has.
    limits: dict[Measure, float]
    # Lower limits for the clients that know all nodes.
    direct_limits: dict[Measure, float]
    # By group and measure: the most that chance can give on either side. It replaces the comparison and the limit.
    chances: dict[tuple[str, Measure], float]
    # How often each side plays it, each time with new clients. The means are compared.
    plays: int

    @property
    def recording_names(self) -> list[str]:
        return [self.name, *(f"{self.name}-{number}" for number in range(2, self.plays + 1))]

    @property
    def description(self) -> str:
        return (self.play.__doc__ or "").splitlines()[0]


SCENES: dict[str, Scene] = {}
Play = Callable[[Stage], None]


def scene(
    has_majority: bool = True,
    has_logins: bool = True,
    limits: dict[Measure, float] | None = None,
    direct_limits: dict[Measure, float] | None = None,
    chances: dict[tuple[str, Measure], float] | None = None,
    plays: int = 1,
) -> Callable[[Play], Play]:
    def add(play: Play) -> Play:
        name = play.__name__.replace("_", "-")
        SCENES[name] = Scene(name, play, has_majority, has_logins, limits or {}, direct_limits or {}, chances or {}, plays)
        return play

    return add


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


# Nacos 2.2.4 never closes a silent gRPC connection. Later versions do so after about 25 s.
@scene(limits={Measure.STALE_LISTS: 25 - GRACE_S})
def dead_machine(stage: Stage) -> None:
    """A machine with one of two providers of each service dies."""
    stage.open_applications()
    for group, place, app in stage.callers():
        group.callers.tell("register", app, stage.service(group, place), 6000 + place)
        stage.note(stage.service(group, place), "alive", 6000 + place)
    stage.wait_until_right()
    with stage.period("dead"):
        stage.network.cut(stage.site.provider_machine)
        for group, place, _ in stage.callers():
            stage.note(stage.service(group, place), "dead", group.first_port + place)
        time.sleep(40)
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
        stage.watch("checks", 20)
        assert servers[HealthUrl.SLOW].checks >= 3


@scene(limits={Measure.FAILED_CALLS: 0})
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
        stage.watch("silent", 15)
        consumers.tell("rest")
        assert stage.network.heal() > 0
    finally:
        for jvm in (healthy, silent, consumers):
            kill(jvm.process)


@scene()
def restarted_nginx(stage: Stage) -> None:
    """nginx is killed, and starts again after 3 s."""
    stage.open_applications()
    with stage.period("restart"):
        stage.site.nginx.kill()
        time.sleep(3)
        stage.site.nginx.start(stage.site.nginx.usual())
        time.sleep(15)
    stage.watch("afterwards", 12)
    assert any(call.error for call in stage.recording.calls), "no client has missed nginx"


PAUSE_S = 20
# A client 1.x has its long poll at one node, which chance has chosen. If that node pauses, the answer comes when the pause is over.
POLLS_AT_PAUSED_NODE = {(f"1.4.8-{way}", Measure.STALE_CONFIGS): PAUSE_S for way in WAYS}


# A new client 1.x has polled two random nodes, and only those push to it. If both polls and the next one meet the node that pauses, its lists
# are stale for the whole pause. That is rare on both sides, but one such client would decide a single play.
@scene(chances=POLLS_AT_PAUSED_NODE, plays=3)
def paused_node(stage: Stage) -> None:
    """A node pauses for 20 s. At muster, it is the leader."""
    stage.open_applications()
    node = stage.cluster.leader()
    stage.reachable.remove(node)
    with stage.period("pause"):
        with paused(stage.cluster.processes[node]):
            time.sleep(PAUSE_S)
        time.sleep(15)
    stage.watch("afterwards", 12)


# A client 1.x that knows all nodes polls a random one every 10 s. In the 35 s from the change of a list to the end of the partition, each
# of the three callers can go back at every second poll. The first poll after the partition ends that.
POLLS_AT_RANDOM = {("1.4.8-direct", Measure.STEPS_BACK): 3 * 2, ("1.4.8-direct", Measure.STALE_LISTS): 35 + 10 - GRACE_S}


@scene(has_majority=False, limits={Measure.STEPS_BACK: 0}, chances=POLLS_AT_RANDOM)
def partition(stage: Stage) -> None:
    """A node is cut off from the other two for 45 s, behind the manual's nginx. A configuration is created meanwhile."""
    stage.site.nginx.start(stage.site.nginx.of_manual())
    # It changes only once, because a client 1.x ignores the answer to a poll if it has had a push since the poll before.
    quiet = f"{stage.name}.quiet"
    stage.versioned_services.append(quiet)
    stage.open_applications()
    node = stage.cluster.leader()
    stage.reachable.remove(node)
    with stage.period("partition"):
        stage.network.cut(node, stage.reachable)
        time.sleep(10)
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
        time.sleep(45)
    node = cluster.leader()
    assert cluster.can_log_in(node, user, "another-password"), "the password has not changed"
    with stage.period("restart"):
        cluster.stop(node)
        cluster.start(node)
        cluster.wait_for_all()
        time.sleep(15)
    stage.watch("afterwards", 12)


@scene()
def killed_node(stage: Stage) -> None:
    """A node gets SIGKILL, and stays down. At muster, it is the leader."""
    stage.open_applications()
    node = stage.cluster.leader()
    with stage.period("failure"):
        stage.cluster.kill(node)
        time.sleep(30)
    stage.watch("afterwards", 12)


@scene()
def rolling_restart(stage: Stage) -> None:
    """One node after the other gets SIGTERM and starts again. The next one follows 10 s after it is back."""
    stage.open_applications()
    with stage.period("restarts"):
        for node in stage.cluster.nodes:
            stage.cluster.stop(node)
            stage.cluster.start(node)
            stage.cluster.wait_for_all()
            time.sleep(10)
    stage.watch("afterwards", 12)


# Nacos starts too slowly to be the standard for an outage. So the limits add the timers of others to the time in which muster is down.
POLL_EVERY_S, NGINX_AVOIDS_S, POWER_OFF_S = 10, 10, 5


@scene(
    has_majority=False,
    limits={Measure.STALE_LISTS: POWER_OFF_S + NGINX_AVOIDS_S + POLL_EVERY_S},
    direct_limits={Measure.STALE_LISTS: POWER_OFF_S + POLL_EVERY_S},
)
def power_failure(stage: Stage) -> None:
    """All nodes get SIGKILL, and start again after 5 s."""
    stage.open_applications()
    with stage.period("outage"):
        stage.cluster.kill(*stage.cluster.nodes)
        time.sleep(POWER_OFF_S)
        stage.cluster.start(*stage.cluster.nodes)
        time.sleep(30)
    stage.watch("afterwards", 12)


@scene(has_majority=False)
def two_nodes_down(stage: Stage) -> None:
    """Two nodes get SIGKILL, and stay down."""
    stage.open_applications()
    with stage.period("failure"):
        stage.cluster.kill(*stage.cluster.nodes[:2])
        time.sleep(25)
    stage.watch("alone", 45)


@scene(has_majority=False)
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
    with stage.period("new applications"):
        for group, place, app in stage.callers():
            newcomer = f"{group.name}-new{place}"
            group.callers.tell("open", newcomer, group.servers, *stage.login)
            group.callers.tell("start", newcomer, stage.service(group, place), unread[app])
            time.sleep(1)
        time.sleep(10)
    until("each start has ended", lambda: sum(call.kind == "start" for call in list(stage.recording.calls)) == len(stage.site.groups) * len(PLACES))


@scene(has_majority=False, has_logins=False, limits={Measure.STEPS_BACK: 0}, direct_limits={Measure.STALE_LISTS: POLL_EVERY_S})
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
    stage.watch("empty", 20)
    api = cluster.api(cluster.nodes[0])
    assert api.config(stage.constant) is None, "the cluster has kept its data"

    def all_have(numbers: list[int]) -> bool:
        return all(subjects[stage.constant][-1].numbers == numbers for subjects in stage.recording.histories().values())

    api.publish(stage.constant, "2")
    until("the listeners get the restored configuration", lambda: all_have([2]))
    api.remove(stage.constant)
    until("the listeners hear of a real deletion", lambda: all_have([]))
