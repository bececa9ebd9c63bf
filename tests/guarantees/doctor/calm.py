"""What must raise no alarm."""

import json
import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from operator_tools import Diagnosis, addresses, doctor, log_in, wipe
from reference import Reference
from testkit import eventually

WRITERS = 4
OF_OVERLOAD = ("there is no leader", r"member \d (is not ready|does not reach a majority|serves older data|runs, but sends no report)")


@contextmanager
def repeated(work: Callable[[int], object], threads: int = 1) -> Iterator[None]:
    ended = threading.Event()

    def repeat(number: int) -> None:
        while not ended.is_set():
            work(number)
            number += threads

    with ThreadPoolExecutor(threads) as pool:
        running = [pool.submit(repeat, number) for number in range(threads)]
        try:
            yield
        finally:
            ended.set()
        for thread in running:
            thread.result()


def check_calm(found: Diagnosis, allowed: str = "$^") -> None:
    """On a busy machine, `doctor` also rightly says what follows from that."""
    patterns = [allowed, *(OF_OVERLOAD if found.is_overloaded() else ())]
    assert found.status == 0 or found.findings, found.output
    assert all(re.match("|".join(patterns), finding) for finding in found.real_findings()), found.output


def new_cluster(deployment: Reference) -> None:
    """A cluster from `init` is fit for production right after the login, at nginx and at the nodes."""
    with_tls = ("--server", addresses(deployment, "https://"), "--ca", deployment.written / "ca.crt", "--token", deployment.token)
    for words in ((), with_tls):
        attempts = (doctor(deployment, "--production", *words) for _ in range(10))
        found = next(it for it in attempts if it.is_clear() or not it.is_overloaded())
        assert found.is_clear() and "production checks passed: nodes, access" in found.output, found.output


def load(deployment: Reference) -> None:
    """Clients write and register as fast as they can."""

    def write(number: int) -> None:
        nginx = deployment.nginx.machine
        deployment.request(nginx, "POST", "/nacos/v1/cs/configs", f"dataId=c{number % 500}&group=G&content={number}")
        lease = json.dumps({"preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000"})
        deployment.request(nginx, "POST", "/nacos/v1/ns/instance", f"serviceName=s{number % 50}&ip=127.0.0.1&port={number % 5000 + 1}&metadata={lease}")

    with repeated(write, WRITERS):
        for _ in range(10):
            check_calm(doctor(deployment))


def rolling_restart(deployment: Reference) -> None:
    """`doctor` names at most the node that is away, so that a script waits for it. It finds nothing when that node is ready."""
    for number, node in enumerate(deployment.nodes, start=1):
        meanwhile: list[Diagnosis] = []
        with repeated(lambda _, seen=meanwhile: seen.append(doctor(deployment))):  # type: ignore[misc]
            node.stop()
            node.start()
            eventually("the node is ready", node.is_ready, pause_s=0.2)
            found = doctor(deployment)
        check_calm(found)
        for found in meanwhile:
            check_calm(found, f"member {number} (is stopping|is starting|at .* refuses the connection)")


def restore(deployment: Reference) -> None:
    """After a restore into a new cluster, each node soon has a backup with the restored data."""
    for number in range(3):
        deployment.muster("config", "set", f"app-{number}", "--content", "1")
    file, key = deployment.clients.folder / "saved", ("--key", deployment.written / "backup.key")
    deployment.muster("snapshot", "save", file, *key)
    backups = deployment.network.folder / "backups"
    for node in deployment.nodes:
        wipe(node)
    old = set(backups.iterdir())
    deployment.restore()
    servers = addresses(deployment)
    log_in(deployment, servers)
    deployment.muster("snapshot", "restore", file, *key, "--server", servers)
    log_in(deployment, servers)

    def has_everything() -> bool:
        newest = [max(folder.glob("*.backup"), default=None) for folder in set(backups.iterdir()) - old]
        summaries = [deployment.muster("snapshot", "inspect", backup, *key) for backup in newest if backup]
        return sum(1 for summary in summaries if re.search(r"\nconfig +3\b", summary)) == 3

    eventually("all nodes have a backup with the configurations", has_everything, pause_s=1)


CALM = {check.__name__.replace("_", "-"): check for check in (new_cluster, load, rolling_restart, restore)}
