"""Mistakes of the installation, and of later changes."""

import base64
import os
import re
import shutil
import signal

from mishap import Mishap, mishap
from operator_tools import (
    addresses,
    copy_files,
    edit,
    issue,
    log_in,
    restart,
    run_commands,
    settings_of,
    wipe,
)
from reference import PORT, PROXY_NAME, Node, Reference
from testkit import eventually


def at_each_node(deployment: Reference) -> tuple[str, ...]:
    return ("--server", addresses(deployment))


def restart_with_own_files(deployment: Reference, node: Node) -> None:
    copy_files(deployment, node)
    restart(node)


def wrong_setting(deployment: Reference, pattern: str, replacement: str, cause: str, never: str = "firewall") -> Mishap:
    node = deployment.nodes[2]
    edit(node, pattern, replacement)
    restart(node)
    return Mishap(cause, lambda _: restart_with_own_files(deployment, node), never)


@mishap
def open_access(deployment: Reference) -> Mishap:
    """Anybody can write at node 3."""
    return wrong_setting(deployment, '"enforced"', '"open"', "access.mode is open at member 3")


@mishap
def unnamed_proxy(deployment: Reference) -> Mishap:
    """Node 3 lacks `sources.proxies`."""
    return wrong_setting(deployment, "^proxies = .*", "", r"sources.proxies is \[\] at member 3")


@mishap
def other_cluster_name(deployment: Reference) -> Mishap:
    """Node 3 has another `cluster_name`."""
    # The console of another node gets no report from node 3.
    cause = 'cluster_name is "test" at member 3|is not member 3 .*another cluster_name'
    return wrong_setting(deployment, "^cluster_name = .*", 'cluster_name = "test"', cause)


@mishap
def forgotten_listen(deployment: Reference) -> Mishap:
    """Node 3 listens on loopback."""
    return wrong_setting(deployment, "^listen = .*", "", "member 3 at .* it listens on another address")


@mishap
def narrow_egress(deployment: Reference) -> Mishap:
    """`egress.allowed` of node 3 lacks node 2."""
    allowed = f'[egress]\nallowed = ["{deployment.nodes[0].name}"]\n[peer]'
    return wrong_setting(deployment, r"^\[peer\]", allowed, "member 3: .*this node cannot use member 2 .*egress.allowed")


@mishap
def wrong_cluster_key(deployment: Reference) -> Mishap:
    """Node 3 has the key of another cluster."""
    node = deployment.nodes[2]
    node.stop()
    (node.machine.folder / "cluster.key").write_text(deployment.muster("key", "new"))
    node.start()
    cause = "member 3 does not have the cluster key of member 1 and member 2"
    return Mishap(cause, lambda _: restart_with_own_files(deployment, node), words=at_each_node(deployment))


@mishap
def other_token_key(deployment: Reference) -> Mishap:
    """The nodes share tokens with Nacos, and node 2 has another key for them."""
    common, other = (base64.b64encode(os.urandom(48)).decode() for _ in range(2))

    def give(node: Node, key: str) -> None:
        (node.machine.folder / "token.key").write_text(key)
        restart(node)
        eventually("the node is ready", node.is_ready, pause_s=0.2)

    for node, key in zip(deployment.nodes, (common, other, common), strict=True):
        edit(node, r"^\[access\]", '[access]\ntoken_secret_file = "token.key"')
        give(node, key)
    server = f"{deployment.nodes[0].name}:{PORT}"
    log_in(deployment, server)
    cause = "access.token_secret_file has another content at member 2"
    return Mishap(cause, lambda _: give(deployment.nodes[1], common), f"firewall|{re.escape(other[:8])}", ("--server", server), consoles=())


@mishap
def cluster_of_one(deployment: Reference) -> Mishap:
    """Node 1 has first run without `members`, so the others wait for ever."""
    first = deployment.nodes[0]
    for node in deployment.nodes:
        wipe(node)
    edit(first, "^members = .*", "")
    first.start()
    eventually("node 1 serves alone", first.is_ready, pause_s=0.2)
    first.stop()
    copy_files(deployment, first)
    for node in deployment.nodes:
        node.start()
    log_in(deployment, addresses(deployment))
    words = at_each_node(deployment)
    cause = "member 1: this node is the only member of its cluster"
    return Mishap(cause, lambda finding: run_commands(deployment, finding, *words), words=words, consoles=())


@mishap
def mistyped_member(deployment: Reference) -> Mishap:
    """In a new cluster, all nodes have a typo in the name of node 3."""
    for node in deployment.nodes:
        wipe(node)
        edit(node, "3@node-3", "3@ndoe-3")
    for node in deployment.nodes:
        node.start()

    def correct(_: str) -> None:
        for node in deployment.nodes:
            restart_with_own_files(deployment, node)
        log_in(deployment, addresses(deployment))

    return Mishap("member 3.*(know no address|cannot resolve)", correct, words=at_each_node(deployment), consoles=())


@mishap
def packaged_settings(deployment: Reference) -> Mishap:
    """The package has started node 3 before it got its files, and nobody has restarted it. `doctor` runs on that machine."""
    node = deployment.nodes[2]
    wipe(node)
    settings_of(node).write_text("")
    starts = node.log().count(" ready ")
    node.start()
    eventually("the node serves alone", lambda: node.log().count(" ready ") > starts)
    copy_files(deployment, node)

    def start_anew(_: str) -> None:
        restart(node)
        # It ends, because its folder belongs to member 1, and its log says to use another folder.
        node.process.wait()
        assert "use another folder" in node.log()
        wipe(node)
        node.start()

    cause = "started before its settings file got the setting members"
    return Mishap(cause, start_anew, words=("--server", f"127.0.0.1:{PORT}"), machine=node.machine, consoles=(), words_after=())


@mishap
def lost_disk_without_members(deployment: Reference) -> Mishap:
    """Node 3 starts on an empty folder without `members`."""
    node = deployment.nodes[2]
    wipe(node)
    edit(node, "^members = .*", "")
    node.start()

    def start_empty(_: str) -> None:
        wipe(node)
        restart_with_own_files(deployment, node)

    return Mishap("is not member 3.*cluster of its own", start_empty, words=at_each_node(deployment))


@mishap
def copied_id(deployment: Reference) -> Mishap:
    """Node 3 starts on an empty folder with the settings of node 2."""
    node = deployment.nodes[2]
    wipe(node)
    shutil.copy(settings_of(deployment.nodes[1]), settings_of(node))
    node.start()
    return Mishap("is not member 3.*its own settings|is not member 3, but has the id 2", lambda _: restart_with_own_files(deployment, node), words=at_each_node(deployment))


@mishap
def removed_node(deployment: Reference) -> Mishap:
    """Node 3 was removed, still runs, and is the address of `doctor`."""
    node = deployment.nodes[2]
    deployment.muster("cluster", "remove", 3)
    cause = f"{node.name}:{PORT} was member 3, but the cluster has removed or replaced it: shut it down"
    words = ("--server", f"{node.name}:{PORT}")
    return Mishap(cause, lambda _: node.stop(), "firewall|add it|start it", words, consoles=(), words_after=())


@mishap
def replaced_folder(deployment: Reference) -> Mishap:
    """Node 3 has got a new data folder, and then starts on the old one."""
    node, folder = deployment.nodes[2], deployment.nodes[2].machine.folder

    def swap(away: str, back: str | None) -> None:
        node.stop()
        (folder / "data").rename(folder / away)
        if back:
            (folder / back).rename(folder / "data")
        node.start()

    swap("data.old", None)
    eventually("the new folder votes", lambda: node.is_ready() and deployment.muster("cluster", "status").count(" yes ") == 3, pause_s=0.5)
    swap("data.new", "data.old")
    cause = "earlier data folder of member 3"
    return Mishap(cause, lambda _: swap("data.old", "data.new"), "firewall|add it", at_each_node(deployment), consoles=())


@mishap
def ending_certificate(deployment: Reference) -> Mishap:
    """The certificate of node 3 ends in five days."""
    node = deployment.nodes[2]
    issue(deployment, node.machine.folder, "tls", node.name, days=5)
    node.signal(signal.SIGHUP)

    def renew(_: str) -> None:
        deployment.muster("cluster", "init", "--renew", f"--out={deployment.written}")
        copy_files(deployment, node)
        node.signal(signal.SIGHUP)

    return Mishap("a certificate of member 3 ends in 4 days.*--renew", renew)


@mishap
def ending_proxy_certificate(deployment: Reference) -> Mishap:
    """The last renewal has not reached nginx."""
    nginx = deployment.nginx
    issue(deployment, nginx.machine.folder, "proxy", PROXY_NAME, days=5)
    nginx.process.send_signal(signal.SIGHUP)
    words = ("--server", f"https://{PROXY_NAME}:443", "--ca", str(deployment.written / "ca.crt"), "--token", deployment.token)

    def renew(_: str) -> None:
        shutil.copy(deployment.written / "proxy.crt", nginx.machine.folder)
        nginx.process.send_signal(signal.SIGHUP)

    return Mishap(f"a certificate of the server at {PROXY_NAME}:443 ends in 4 days", renew, words=words, consoles=())


@mishap
def missing_backup_mount(deployment: Reference) -> Mishap:
    """The folder for backups is not mounted at node 3."""
    node, folder = deployment.nodes[2], deployment.network.folder / "unmounted"
    edit(node, "^dir = .*", f'dir = "{folder}"')
    restart(node)
    return Mishap("the backups of member 3 fail", lambda _: folder.mkdir())


@mishap
def health_checks_off(deployment: Reference) -> Mishap:
    """A switch of the last incident is still set."""
    deployment.muster("cluster", "switch", "check", "false")
    return Mishap("health checks are off", lambda finding: run_commands(deployment, finding))


@mishap
def few_open_files(deployment: Reference) -> Mishap:
    """Node 3 may open 4,096 files, which only `--production` minds."""
    node = deployment.nodes[2]
    usual = node.command
    node.command = ["prlimit", "--nofile=4096:4096", *usual]
    restart(node)

    def raise_limit(_: str) -> None:
        node.command = usual
        restart(node)

    return Mishap("production check open-files: .* at member 3", raise_limit, words=("--production",), consoles=())
