"""Accidents on the way to the nodes, and on their machines.

Where `doctor` cannot know the cause, the pattern asks for what it can see, and for the place where the operator finds the cause.
"""

import contextlib
import itertools
import re
import shutil
import signal
import subprocess
import sys

from isolation import mount
from mishap import Mishap, mishap
from operator_tools import addresses, copy_files, doctor, edit, restart, settings_of
from reference import PORT, PROXY_NAME, Node, Reference, answers
from service import Service
from testkit import READY_PATH, eventually, kill, send

GRPC_PORT = PORT + 1000
# False advice while all nodes run.
NODE_IS_DOWN = "start it|hangs|does not run"
POINTS_TO_LOG = r"\blog\b|journalctl"


def all_of(*patterns: str) -> str:
    """Returns a pattern for a finding that matches each of `patterns`, in any order."""
    return "".join(f"(?=.*(?:{pattern}))" for pattern in patterns)


def speaks_grpc(deployment: Reference, host: str) -> bool:
    """Tells whether the machine of the clients gets an answer in HTTP/2 from the gRPC port."""
    command = deployment.clients.inside("curl", "--http2-prior-knowledge", "--max-time", 2, f"http://{host}:{GRPC_PORT}/")
    return subprocess.run(command, env=deployment.environment, capture_output=True, check=False).returncode == 0


def fails_to_start(node: Node, logged: str) -> None:
    """Starts a stopped node, which must end with an error that matches `logged`."""
    before = len(node.log())
    node.start()
    eventually(f"{node.name} has ended", lambda: not node.is_running())
    assert node.process.returncode != 0
    eventually(f"{node.name} has logged why", lambda: re.search(logged, node.log()[before:]))


def restart_in_turn(nodes: list[Node]) -> None:
    for node in nodes:
        restart(node)
        eventually(f"{node.name} is ready", node.is_ready, pause_s=0.2)


def configure_proxy(deployment: Reference, text: str) -> None:
    nginx = deployment.nginx
    nginx.stop()
    (nginx.machine.folder / "nginx.conf").write_text(text)
    nginx.start()
    eventually("nginx serves", lambda: answers(nginx.machine, READY_PATH))


def written_proxy_configuration(deployment: Reference) -> str:
    return (deployment.written / "nginx.conf").read_text()


@mishap
def closed_grpc_port(deployment: Reference) -> Mishap:
    """A firewall drops only gRPC to node 3. Applications have the addresses of the nodes."""
    node = deployment.nodes[2]
    assert speaks_grpc(deployment, node.name)
    deployment.network.set_rules(f"ip daddr {node.machine.ip} tcp dport {GRPC_PORT} drop")
    assert not speaks_grpc(deployment, node.name)
    cause = all_of("member 3|node-3", f"{GRPC_PORT}|gRPC", "firewall")
    return Mishap(cause, lambda _: deployment.network.heal(), NODE_IS_DOWN, ("--server", addresses(deployment)), consoles=())


@mishap
def closed_grpc_port_behind_proxy(deployment: Reference) -> Mishap:
    """A firewall drops gRPC between nginx and all nodes."""
    assert speaks_grpc(deployment, PROXY_NAME)
    deployment.network.set_rules(f"ip saddr {deployment.nginx.machine.ip} tcp dport {GRPC_PORT} drop")
    assert not speaks_grpc(deployment, PROXY_NAME)
    return Mishap(all_of("gRPC", "firewalls between the proxy"), lambda _: deployment.network.heal(), NODE_IS_DOWN, consoles=())


@mishap
def proxy_without_stream(deployment: Reference) -> Mishap:
    """Only the block `http` was copied into the configuration of nginx."""
    whole = written_proxy_configuration(deployment)
    assert speaks_grpc(deployment, PROXY_NAME)
    configure_proxy(deployment, whole[: whole.index("# muster identifies a gRPC client")])
    assert not speaks_grpc(deployment, PROXY_NAME)
    # A proxy can be only for HTTP on purpose, so plain `doctor` has only a note.
    cause = all_of(f"{GRPC_PORT}|gRPC", "proxy|nginx")
    return Mishap(cause, lambda _: configure_proxy(deployment, whole), NODE_IS_DOWN, ("--production",), consoles=())


@mishap
def stale_proxy(deployment: Reference) -> Mishap:
    """nginx has the address of a dead machine in place of that of node 3, as after a replacement."""
    whole, node, old = written_proxy_configuration(deployment), deployment.nodes[2], deployment.add("retired")
    deployment.network.cut(old)
    stale = whole.replace(f"server {node.name}:", f"server {old.ip}:").replace(f"server {node.machine.ip}:", f"server {old.ip}:")
    assert stale != whole
    configure_proxy(deployment, stale)
    # The other two nodes serve all applications, so only `--production` minds.
    cause = all_of("proxy", "member 3", "nginx.conf")
    return Mishap(cause, lambda _: configure_proxy(deployment, whole), NODE_IS_DOWN, ("--production",), consoles=())


@mishap
def moved_proxy(deployment: Reference) -> Mishap:
    """nginx has moved to another machine, and `sources.proxies` of all nodes still has the old address."""
    nginx, old, new = deployment.nginx, deployment.nginx.machine, deployment.add("gateway")
    assert speaks_grpc(deployment, PROXY_NAME)
    nginx.stop()
    for name in ("nginx.conf", "ca.crt", "proxy.crt", "proxy.key"):
        shutil.move(old.folder / name, new.folder)
    nginx.machine = new
    nginx.start()
    deployment.names.publish(PROXY_NAME, new)
    eventually("nginx serves", lambda: answers(new, READY_PATH))
    assert not speaks_grpc(deployment, PROXY_NAME)

    def name_new_address(_: str) -> None:
        for node in deployment.nodes:
            edit(node, "^proxies = .*", f'proxies = ["{new.ip}"]')
        restart_in_turn(deployment.nodes)

    return Mishap(r"sources\.proxies", name_new_address, f"firewall|{NODE_IS_DOWN}", consoles=())


def put_stranger_behind_proxy(deployment: Reference, access_mode: str) -> Mishap:
    node, machine = deployment.nodes[2], deployment.add("staging")
    shutil.copytree(deployment.written / node.machine.name, machine.folder, dirs_exist_ok=True)
    settings = re.sub(r"(?m)^(id|members) = .*\n", "", settings_of(node).read_text()).split("[backup]")[0]
    settings = settings.replace('mode = "enforced"', f'mode = "{access_mode}"')
    (machine.folder / "muster.toml").write_text(settings.replace('cluster_name = "muster"', 'cluster_name = "staging"'))
    (machine.folder / "cluster.key").write_text(deployment.muster("key", "new"))
    Service(deployment.network, machine, node.command).start()
    eventually("the test server serves", lambda: answers(machine, READY_PATH))
    right = written_proxy_configuration(deployment)
    configure_proxy(deployment, right.replace(f"{node.machine.ip}:", f"{machine.ip}:"))
    cause = all_of("proxy|nginx", "another cluster|other cluster|different|not a member|upstream")
    never = f"firewall|muster login|log in again|data folder|{NODE_IS_DOWN}"
    return Mishap(cause, lambda _: configure_proxy(deployment, right), never, consoles=())


@mishap
def stray_upstream(deployment: Reference) -> Mishap:
    """In place of node 3, nginx has the address of a test server, which was set up from a copy of that node's files."""
    stray = put_stranger_behind_proxy(deployment, "enforced")

    def status() -> int:
        return deployment.request(deployment.nginx.machine, "GET", "/nacos/v1/ns/service/list?pageNo=1&pageSize=1").status

    eventually("nginx refuses a valid token", lambda: status() in (401, 403))
    eventually("nginx accepts the same token", lambda: status() == 200)
    return stray


@mishap
def open_stray_upstream(deployment: Reference) -> Mishap:
    """In place of node 3, nginx has the address of a test server that answers everybody."""
    return put_stranger_behind_proxy(deployment, "open")


@mishap
def foreign_certificates(deployment: Reference) -> Mishap:
    """All nodes have got certificates of an authority that nginx does not trust."""
    other = deployment.clients.folder / "renewed"
    deployment.muster("cluster", "init", *(node.name for node in deployment.nodes), f"--proxy={deployment.nginx.machine.ip},{PROXY_NAME}", f"--out={other}")
    for node in deployment.nodes:
        for name in ("tls.crt", "tls.key"):
            shutil.copy(other / node.machine.name / name, node.machine.folder)
        node.signal(signal.SIGHUP)
    # A new nginx has no TLS sessions that it could resume.
    deployment.nginx.stop()
    deployment.nginx.start()

    def is_bad_gateway() -> bool:
        with contextlib.suppress(OSError):
            return send(PORT, "GET", READY_PATH, ip=deployment.nginx.machine.ip).status == 502
        return False

    eventually("nginx answers 502", is_bad_gateway, pause_s=0.2)
    assert all(node.is_ready() for node in deployment.nodes)

    def put_back(_: str) -> None:
        for node in deployment.nodes:
            copy_files(deployment, node)
            node.signal(signal.SIGHUP)

    # To point to the log of nginx is not enough: at the level `crit` of the generated configuration, it lacks this error.
    return Mishap(all_of("proxy|nginx", "certificate|TLS"), put_back, NODE_IS_DOWN, consoles=())


@mishap
def stale_dns_record(deployment: Reference) -> Mishap:
    """The name of node 3 leads to another machine. The members keep their connections, but applications use the name."""
    node, other = deployment.nodes[2], deployment.add("build")
    assert speaks_grpc(deployment, node.name)
    deployment.names.publish(node.name, other)
    assert not speaks_grpc(deployment, node.name)
    assert speaks_grpc(deployment, node.machine.ip)
    # The finding must at least send the operator to the name.
    cause = all_of("member 3|node-3", re.escape(other.ip))
    words = ("--server", addresses(deployment))
    return Mishap(cause, lambda _: deployment.names.publish(node.name, node.machine), NODE_IS_DOWN, words, consoles=())


@mishap
def mistyped_setting(deployment: Reference) -> Mishap:
    """A typo in muster.toml ends each start of node 3."""
    node = deployment.nodes[2]
    node.stop()
    edit(node, "^proxies =", "proxys =")
    fails_to_start(node, "proxys")

    def correct(_: str) -> None:
        edit(node, "^proxys =", "proxies =")
        node.start()

    return Mishap(all_of("member 3", "refuses|does not run", POINTS_TO_LOG), correct, "firewall|hangs")


@mishap
def taken_port(deployment: Reference) -> Mishap:
    """A web server has taken the HTTP port of node 3 while the node was stopped."""
    node = deployment.nodes[2]
    node.stop()
    (node.machine.folder / "www").mkdir()
    command = [sys.executable, "-m", "http.server", "--directory=www", PORT]
    intruder = deployment.network.launch(node.machine, command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    eventually("the web server answers", lambda: answers(node.machine, "/"))
    fails_to_start(node, "in use")

    def free_port(_: str) -> None:
        kill(intruder)
        node.start()

    cause = all_of("member 3|node-3", f"a program answers|other program|not muster|no muster|{POINTS_TO_LOG}")
    return Mishap(cause, free_port, "firewall|hangs")


@mishap
def no_more_inodes(deployment: Reference) -> Mishap:
    """Small files have used up the inodes of the disk of node 3, which has much free space."""
    node, disk = deployment.nodes[2], deployment.nodes[2].machine.folder / "data"
    node.stop()
    saved = disk.rename(disk.with_name("saved"))
    disk.mkdir()
    mount("--types=tmpfs", "--options=size=20g,nr_inodes=2000,mode=700", "disk", disk)
    shutil.copytree(saved, disk, dirs_exist_ok=True)
    shutil.rmtree(saved)
    restart_in_turn([node])
    spool = disk / "spool"
    spool.mkdir()
    with contextlib.suppress(OSError):
        for number in itertools.count():
            (spool / f"job-{number}").touch()
    writes = itertools.count()

    def has_ended_after_write() -> bool:
        form = f"dataId=rules&group=DEFAULT_GROUP&content={next(writes)}{'x' * 900_000}"
        deployment.request(deployment.nodes[0].machine, "POST", "/nacos/v1/cs/configs", form)
        return not node.is_running()

    eventually("node 3 needs a new file, and ends", has_ended_after_write)
    eventually("node 3 has logged why", lambda: "cannot write the raft log: No space left" in node.log())
    of_folder = doctor(deployment, "--data-dir", disk, "--key", node.machine.folder / "storage.key")
    assert any("inodes" in finding for finding in of_folder.findings), of_folder

    def clean_up(_: str) -> None:
        shutil.rmtree(spool)
        restart(node)

    cause = all_of("member 3", f"inode|No space left|(refuses|does not run).*({POINTS_TO_LOG})")
    return Mishap(cause, clean_up, "firewall|hangs|almost full")


@mishap
def swapped_volumes(deployment: Reference) -> Mishap:
    """After maintenance, nodes 2 and 3 have each other's data folder."""
    pair = deployment.nodes[1:]
    second, third = (node.machine.folder / "data" for node in pair)

    def swap() -> None:
        aside = second.rename(second.with_name("aside"))
        third.rename(second)
        aside.rename(third)

    for node in pair:
        node.stop()
    swap()
    for node in pair:
        fails_to_start(node, "key|belongs to")

    def swap_back(_: str) -> None:
        swap()
        for node in pair:
            node.start()

    return Mishap(all_of("member [23]", "refuses|does not run", POINTS_TO_LOG), swap_back, "firewall|hangs|empty folder|cluster remove", consoles=(1,))
