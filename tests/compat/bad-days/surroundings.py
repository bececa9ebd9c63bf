"""The mishaps beside the nodes: in DNS, the log, the disk and the limits of a process. Each scene asserts that its mishap has happened."""

import errno
import resource
import shutil
import socket
import subprocess
import time
from pathlib import Path

import diagnoses
from clusters import Muster, host_name
from isolation import mount
from limits import UNTIL_NEXT_POLL, Limits
from network import Machine
from recording import Measure
from scene import scene
from stage import Stage

# muster replaces the connections between its nodes at this age.
CONNECTION_AGE_S = 600
ONE_RESTART = Limits(**UNTIL_NEXT_POLL)


def lookup_s(machine: Machine) -> float:
    begun = time.monotonic()
    socket.getaddrinfo(host_name(machine), None)
    return time.monotonic() - begun


def restart(stage: Stage, node: Machine) -> None:
    stage.cluster.stop(node)
    stage.cluster.start(node)


@scene()
def slow_name_server(stage: Stage) -> None:
    """The first of two name servers dies, so each lookup takes 5 s, while the connections between the nodes become ten minutes old."""
    counts_from = time.monotonic() + CONNECTION_AGE_S - 30
    stage.cluster.names.servers[0].pause()
    assert lookup_s(stage.cluster.nodes[0]) >= 5
    time.sleep(counts_from - 30 - time.monotonic())
    stage.open_applications()
    stage.add_second_providers()
    stage.watch("slow", max(counts_from - time.monotonic(), 0) + 80)
    stage.ask_doctor(diagnoses.SLOW_DNS)
    stage.watch("afterwards", 12)


@scene(ONE_RESTART, ONE_RESTART)
def slow_name_server_restart(stage: Stage) -> None:
    """The first of two name servers dies, and a node restarts. It must be back within 30 s, when the next one restarts."""
    cluster = stage.cluster
    stage.open_applications()
    with stage.period("restarts"):
        cluster.names.servers[0].pause()
        assert lookup_s(cluster.nodes[0]) >= 5
        restart(stage, cluster.nodes[0])
        time.sleep(30)
        stage.ask_doctor(diagnoses.SLOW_DNS)
        restart(stage, cluster.nodes[1])
        time.sleep(20)
    stage.watch("afterwards", 12)


WRITES_AT_RESET = {Measure.FAILED_WRITES: "A write fails if its way to the leader is reset. Nacos writes to its database, whose connections stay."}


# One write of each library can fall into the reset. nginx is away for a moment, in which its callers can lose calls.
@scene(Limits(writes=2, stale_s=1, above_nacos=WRITES_AT_RESET), Limits(calls=5, writes=2, short_s=1.8, stale_s=1, above_nacos=WRITES_AT_RESET))
def dead_name_servers(stage: Stage) -> None:
    """All name servers die. Then the connections between the nodes are reset, and nginx restarts."""
    cluster = stage.cluster
    stage.open_applications()
    nodes = ", ".join(node.ip for node in cluster.nodes)
    with stage.period("outage"):
        for server in cluster.names.servers:
            server.pause()
        stage.network.set_rules(f"ip saddr {{ {nodes} }} ip daddr {{ {nodes} }} meta l4proto tcp counter name lost reject with tcp reset")
        time.sleep(0.5)
        assert stage.network.heal() > 0
        time.sleep(10)
        cluster.nginx.kill()
        cluster.start_nginx()
        time.sleep(20)
    stage.ask_doctor(diagnoses.DEAD_DNS)
    stage.watch("afterwards", 12)


@scene(ONE_RESTART, ONE_RESTART)
def blocked_log(stage: Stage) -> None:
    """Nobody reads the log of a node for a minute. At muster, it is the leader. Another node restarts, which gives it something to log."""
    cluster = stage.cluster
    stage.open_applications()
    stage.add_second_providers()
    node = cluster.leader()
    with stage.period("blocked"):
        cluster.pipes[node].block()
        restart(stage, next(other for other in cluster.nodes if other != node))
        time.sleep(45)
        stage.ask_doctor(diagnoses.BLOCKED_LOG)
        time.sleep(15)
        if isinstance(cluster, Muster):
            threads = Path(f"/proc/{cluster.services[node].process.pid}/task")
            assert any("pipe_write" in waits_in.read_text() for waits_in in threads.glob("*/wchan")), "the node has logged nothing"
        cluster.pipes[node].unblock()
        time.sleep(5)
    stage.watch("afterwards", 12)


STORES_NOTHING = "The node stores no configuration, and sends its clients away only when it counts as behind. Nacos keeps configurations in its database."
# One of three callers is at that node, and a change may take 3 s.
FULL = Limits(calls=1, writes=2, stale_configs_s=2, above_nacos=dict.fromkeys([Measure.FAILED_WRITES, Measure.STALE_CONFIGS], STORES_NOTHING))


@scene(FULL, FULL)
def full_disk(stage: Stage) -> None:
    """The disk with the data and the audit file of a node is full for 40 s. At muster, it is the leader."""
    cluster = stage.cluster
    cluster.stop(*cluster.nodes)
    for node in cluster.nodes:
        data, copy = node.folder / "data", node.folder / "copy"
        data.rename(copy)
        data.mkdir()
        mount("--types=tmpfs", "--options=size=1g,mode=700", "data", data)
        stage.cleanup.callback(subprocess.run, ["umount", "--lazy", "--no-mtab", data], check=True)
        shutil.copytree(copy, data, dirs_exist_ok=True)
        shutil.rmtree(copy)
    cluster.start(*cluster.nodes)
    cluster.wait_for_all()
    stage.open_applications()
    filler = cluster.leader().folder / "data/filler"
    with stage.period("full"):
        with filler.open("wb", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 20))
            except OSError as error:
                assert error.errno == errno.ENOSPC
        time.sleep(30)
        stage.ask_doctor(diagnoses.FULL_DISK)
        time.sleep(10)
        filler.unlink()
        time.sleep(10)
    stage.watch("afterwards", 12)


# The node accepts no connection, which only the clients 1.x notice.
@scene(Limits(calls=4, stale_configs_s=5.4), Limits(stale_s=3.5, stale_configs_s=5))
def few_open_files(stage: Stage) -> None:
    """A node can open no further file or connection for 20 s. At muster, it is the leader."""
    stage.open_applications()
    node = stage.cluster.leader()
    stage.reachable.remove(node)
    service = stage.cluster.services[node]
    pid = service.process.pid
    with stage.period("limit"):
        _, hard = usual = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, hard))
        time.sleep(10)
        stage.ask_doctor(diagnoses.NO_OPEN_FILES)
        time.sleep(10)
        assert service.is_running(), "the node has ended"
        resource.prlimit(pid, resource.RLIMIT_NOFILE, usual)
        time.sleep(15)
    stage.watch("afterwards", 12)
