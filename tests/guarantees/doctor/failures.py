"""Failures of processes, machines, links and of what surrounds the nodes."""

import glob
import resource
import shutil
import subprocess

from isolation import mount
from mishap import Mishap, mishap
from operator_tools import addresses, restart
from reference import PORT, PROXY_NAME, Reference

PEER_PORT = PORT + 1001


def link_fault(deployment: Reference, cause: str, never: str, *rules: str, consoles: tuple[int, ...] = (1, 2)) -> Mishap:
    """`NODE` in the rules of nftables stands for node 3."""
    deployment.network.set_rules(*(rule.replace("NODE", deployment.nodes[2].machine.ip) for rule in rules))
    return Mishap(cause, lambda _: deployment.network.heal(), never, consoles=consoles)


@mishap
def stopped_node(deployment: Reference) -> Mishap:
    """Node 3 has crashed."""
    node = deployment.nodes[2]
    node.kill()
    return Mishap("member 3 at .* refuses the connection.*start it", lambda _: node.start(), "firewall|hangs")


@mishap
def stopped_majority(deployment: Reference) -> Mishap:
    """Nodes 2 and 3 have crashed."""
    stopped = deployment.nodes[1:]
    for node in stopped:
        node.kill()
    cause = "member 2 at .* refuses the connection.*start it"
    return Mishap(cause, lambda _: [node.start() for node in stopped], "firewall|hangs", consoles=(1,))


@mishap
def stopped_cluster(deployment: Reference) -> Mishap:
    """No node runs behind nginx."""
    for node in deployment.nodes:
        node.kill()
    return Mishap("the proxy at .* gets no answer from the nodes", lambda _: deployment.restore(), consoles=())


@mishap
def dead_machine(deployment: Reference) -> Mishap:
    """The machine of node 3 is off."""
    node = deployment.nodes[2]
    deployment.network.cut(node.machine)
    node.kill()
    return Mishap("member 3 at .* nothing comes back from its machine", lambda _: deployment.restore(), "hangs")


@mishap
def hung_leader(deployment: Reference) -> Mishap:
    """The process of the leader is frozen."""
    leader = deployment.leader()
    number = deployment.nodes.index(leader) + 1
    leader.pause()
    others = tuple({1, 2, 3} - {number})
    return Mishap(f"member {number} at .* the process hangs", lambda _: leader.resume(), "firewall|does not run", consoles=others)


@mishap
def hung_first_address(deployment: Reference) -> Mishap:
    """Node 1 is frozen, and is the first address of `doctor`."""
    node = deployment.nodes[0]
    node.pause()
    words = ("--server", addresses(deployment))
    return Mishap("member 1 at .* the process hangs", lambda _: node.resume(), "firewall|does not run", words, consoles=(2, 3))


@mishap
def stopped_proxy(deployment: Reference) -> Mishap:
    """nginx has crashed."""
    deployment.nginx.kill()
    return Mishap(f"{PROXY_NAME}:{PORT} does not answer .* nothing listens there", lambda _: deployment.nginx.start(), consoles=())


@mishap
def closed_member_port(deployment: Reference) -> Mishap:
    """A firewall drops the calls of the members to node 3."""
    cause = f"member 3 at .*:{PEER_PORT} fail.*no firewall blocks this port"
    return link_fault(deployment, cause, "hangs|start it", f"ip daddr NODE tcp dport {PEER_PORT} drop")


@mishap
def closed_outgoing_port(deployment: Reference) -> Mishap:
    """A firewall drops the calls of node 3 to the members."""
    return link_fault(deployment, "member 3.*no firewall blocks this port", "hangs|start it", f"ip saddr NODE tcp dport {PEER_PORT} drop")


@mishap
def closed_client_port(deployment: Reference) -> Mishap:
    """A firewall drops the requests of clients to node 3."""
    found = link_fault(deployment, "member 3 runs, but this machine does not reach it", "hangs|start it", f"ip daddr NODE tcp dport {PORT} drop")
    return Mishap(found.cause, found.repair, found.never, ("--server", addresses(deployment)), consoles=())


@mishap
def small_packets_only(deployment: Reference) -> Mishap:
    """Large packets between node 3 and the members are lost."""
    rules = [f"ip {end} NODE tcp {port} {PEER_PORT} meta length > 1200 drop" for end in ("saddr", "daddr") for port in ("sport", "dport")]
    return link_fault(deployment, "member 3.*check the MTU", "hangs|start it", *rules)


@mishap
def wrong_clock(deployment: Reference) -> Mishap:
    """The clock of node 3 is 20 s ahead."""
    node = deployment.nodes[2]
    usual, library = node.command, glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0]
    node.command = ["env", f"LD_PRELOAD={library}", "FAKETIME=+20", "DONT_FAKE_MONOTONIC=1", *usual]
    restart(node)

    def correct(_: str) -> None:
        node.command = usual
        restart(node)

    return Mishap(r"the clock of member 3 is \d+ ms ahead", correct)


@mishap
def full_disk(deployment: Reference) -> Mishap:
    """Another file has filled the disk of node 3."""
    node, disk = deployment.nodes[2], deployment.nodes[2].machine.folder / "data"
    node.stop()
    saved = disk.rename(disk.with_name("saved"))
    disk.mkdir()
    mount("--types=tmpfs", "--options=size=400m,mode=700", "disk", disk)
    shutil.copytree(saved, disk, dirs_exist_ok=True)
    shutil.rmtree(saved)
    node.start()
    filler = disk / "core.dump"
    subprocess.run(["fallocate", f"--length={shutil.disk_usage(disk).free - (90 << 20)}", filler], check=True)
    return Mishap("the disk of member 3 is almost full", lambda _: filler.unlink())


@mishap
def no_more_open_files(deployment: Reference) -> Mishap:
    """Node 3 can open no further file or connection."""
    pid = deployment.nodes[2].process.pid
    _, hard = usual = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, hard))
    words = ("--server", addresses(deployment))
    return Mishap("member 3 .*open files", lambda _: resource.prlimit(pid, resource.RLIMIT_NOFILE, usual), "firewall|start it|repair the file|DNS", words)


@mishap
def blocked_log(deployment: Reference) -> Mishap:
    """Nobody reads the log of node 3."""
    node = deployment.nodes[2]
    node.pipe.block()
    # Each node logs a new leader.
    deployment.muster("cluster", "transfer-leader")
    return Mishap("the log of member 3 is blocked", lambda _: node.pipe.unblock(), "firewall|start it")


@mishap
def dead_name_server(deployment: Reference) -> Mishap:
    """The first name server hangs, so each lookup takes 5 s."""
    server = deployment.names.servers[0]
    server.pause()
    return Mishap("DNS fails at member 1", lambda _: server.resume(), "firewall|start it")


@mishap
def dead_name_servers(deployment: Reference) -> Mishap:
    """Both name servers hang."""
    for server in deployment.names.servers:
        server.pause()
    cause = "DNS fails at member 1|check the name, and the name servers of this machine"
    return Mishap(cause, lambda _: deployment.restore(), "firewall|start it")
