"""The recovery of a lost cluster by docs/operations/backups.md. It uses muster's commands, so Nacos does not play it."""

import json
import os
import shutil
import subprocess
import time
from pathlib import Path

import diagnoses
from clusters import CACHE, Muster, until
from jvms import Jvm
from limits import Limits
from reference import ADMIN, PORT, PROXY_NAME, Reference
from scene import scene
from sides import COMPAT
from stage import LIBRARIES, Stage
from testkit import kill
from tls import run as tls

HERE = Path(__file__).resolve().parent
# The applications of the suite `tls`, which trust only the old certificate authority.
WITH_TLS = ("java-1.4", "java-3", "go-2", "python-3")
# Those applications end in an idle line. For each caller: its file, and the replacements that give it loops instead.
CALLERS = {
    "go-2": ("main.go", {'\t"fmt"\n': '\t"fmt"\n\t"time"\n', "\tselect {}\n": (HERE / "loops.go.txt").read_text()}),
    "python-3": ("app.py", {"    await asyncio.Event().wait()\n": (HERE / "loops.py.txt").read_text()}),
}
# Each library tries the waiting cluster several times in this time.
WAIT_S = 20
# No node serves until the restore, so requests to the registry fail, and lists cannot follow changes.
# Java 2.x returns the answer to a repeated subscription to its caller, also if the provider has not registered again yet.
OUTAGE = Limits(calls=None, writes=None, stale_s=None, short_s=1)
# So does Go's library, with this error. One lookup may have it.
EMPTY_ANSWER = "failed: instance list is empty!"


def install() -> None:
    """Also fills Go's build cache, so that the compiler takes no CPU time from the other lanes."""
    subprocess.run([COMPAT / "install.sh", "go2", "python-3"], check=True)
    caches = {"GOPATH": str(CACHE / "go"), "GOCACHE": str(CACHE / "go/build"), "GOTOOLCHAIN": "local"}
    subprocess.run(["go", "build", "-o", os.devnull, "."], cwd=COMPAT / "go2", env=os.environ | caches, check=True)


class TlsApp:
    """Registers the service with its name. A caller also keeps looking up the service `callee`, and keeps reading its configuration."""

    def __init__(self, stage: Stage, deployment: Reference, library: str, callee: str) -> None:
        self.name, self.deployment = library.replace(".", ""), deployment
        self.folder = deployment.clients.folder / self.name
        app = tls.APPS[library]()
        if library in CALLERS:
            file, replacements = CALLERS[library]
            for old, new in replacements.items():
                app.files[file] = app.files[file].replace(old, new.replace("CALLEE", callee))
        process = tls.launch(deployment, self.name, app, PROXY_NAME, 443)
        assert process, f"{library} has not started"
        stage.cleanup.callback(kill, process)

    def is_listed(self) -> bool:
        answer = self.deployment.request(self.deployment.nginx.machine, "GET", f"/nacos/v1/ns/instance/list?serviceName={self.name}")
        return answer.status == 200 and bool(json.loads(answer.text)["hosts"])

    def has_local_copy(self) -> bool:
        return any(file.is_file() and tls.CONTENT in file.read_text() for file in self.folder.rglob("*tls.properties*"))

    def outcomes(self, kind: str) -> list[str]:
        """Returns the outcome of each `lookup` or `read` so far."""
        lines = (self.folder / "output").read_text(errors="replace").splitlines()
        return [line.removeprefix(f"{kind}: ") for line in lines if line.startswith(f"{kind}: ")]


def start_and_read(stage: Stage, deployment: Reference, library: str) -> list[int]:
    """Runs a Java application in a new JVM, and returns the content that it starts with. Its home folder stays."""
    jvm = Jvm(stage.network, deployment.clients, library)
    try:
        jvm.tell("open", "restarted", stage.site.servers["nginx"], *stage.login)
        jvm.tell("listen", "restarted", stage.constant)
    finally:
        kill(jvm.process)
    return jvm.recording.views[0].numbers


def replace_machines(stage: Stage, deployment: Reference) -> None:
    """The new machines have the names of the old ones. The later scenes of the lane get the old files back."""
    kept = shutil.copytree(deployment.written, deployment.clients.folder / "kept")
    # A dying process accepts connections for a moment, as in `two-nodes-down`. A lost machine does not.
    stage.network.set_rules(f"ip daddr {{ {', '.join(node.ip for node in stage.cluster.nodes)} }} tcp flags syn reject with tcp reset")
    stage.cluster.kill(*stage.cluster.nodes)
    stage.network.set_rules()
    deployment.muster("cluster", "init", *(node.name for node in deployment.nodes), f"--out={kept}", "--recover")
    for number, machine in enumerate(stage.cluster.nodes, len(stage.cluster.nodes) + 1):
        old = deployment.written / machine.name
        stage.cleanup.callback(shutil.copytree, old, machine.folder, dirs_exist_ok=True)
        shutil.rmtree(machine.folder / "data")
        for file in old.iterdir():
            (machine.folder / file.name).unlink()
        shutil.copytree(kept / f"node-{number}", machine.folder, dirs_exist_ok=True)
    stage.cluster.start(*stage.cluster.nodes)


@scene(OUTAGE, OUTAGE)
def recovery(stage: Stage) -> None:
    """All nodes are lost with their data. New nodes get the files of `cluster init --recover`, wait for at least 20 s, and get the backup."""
    assert isinstance(stage.cluster, Muster)
    deployment = stage.cluster.deployment
    hosts = stage.network.folder / "hosts"
    stage.cleanup.callback(hosts.write_text, hosts.read_text())
    tls.prepare(deployment)
    stage.open_applications()
    # A change after the backup would be lost, and its listeners would rightly step back.
    stage.changed_configs = []
    apps = {library: TlsApp(stage, deployment, library, stage.service(stage.groups[0], 0)) for library in WITH_TLS}
    callers = [apps[library] for library in CALLERS]
    assert all(start_and_read(stage, deployment, library) == [1] for library in LIBRARIES)
    assert all(app.is_listed() and app.has_local_copy() for app in apps.values())
    backup = [deployment.clients.folder / "muster.backup", f"--key={deployment.written}/backup.key"]
    deployment.muster("snapshot", "save", *backup)
    stage.watch_health()

    nodes = [f"--server={','.join(f'https://{node.name}:{PORT}' for node in deployment.nodes)}", f"--ca={deployment.written}/ca.crt"]

    def logs_in() -> bool:
        command = deployment.clients.inside(deployment.program, "login", ADMIN, *nodes)
        return subprocess.run(command, input=deployment.password(), env=deployment.environment, text=True, capture_output=True, check=False).returncode == 0

    with stage.period("waiting"):
        replace_machines(stage, deployment)
        until("the new cluster has its administrator", logs_in, pause_s=1)
        time.sleep(WAIT_S)
        for library in LIBRARIES:
            assert start_and_read(stage, deployment, library) == [1], f"Java {library} has restarted without its local copy"
        read = deployment.request(deployment.nginx.machine, "GET", f"/nacos/v1/cs/configs?dataId={stage.constant}&group=G")
        assert read.status == 503, f"the cluster does not wait: {read}"
        assert not (lost := [app.name for app in apps.values() if not app.has_local_copy()]), f"{lost} have lost their local copies"
    with stage.period("restore"):
        deployment.muster("snapshot", "restore", *backup, *nodes)
        restored = time.monotonic()
        until("the applications with TLS are listed", lambda: all(app.is_listed() for app in apps.values()))
        listed_s = time.monotonic() - restored
        # Longer than a new cluster withholds empty lists.
        time.sleep(20)
    stage.changed_configs = [stage.changing]
    stage.ask_doctor(diagnoses.HEALTHY)
    stage.watch("afterwards", 12)

    print(f"{stage.name}: the applications with TLS are listed {listed_s:.1f} s after the restore", flush=True)
    assert all(app.is_listed() and app.has_local_copy() for app in apps.values())
    for app in callers:
        lookups, reads = app.outcomes("lookup"), app.outcomes("read")
        # Python's library raises an error instead of using its copy while it has no connection.
        contents = [read for read in reads if not read.startswith("failed")]
        print(f"{stage.name}: {app.name} has made {len(lookups)} lookups, and {len(reads) - len(contents)} of {len(reads)} reads have failed", flush=True)
        if app.name == "go-2" and EMPTY_ANSWER in lookups:
            lookups.remove(EMPTY_ANSWER)
        assert set(lookups) == {"1"} and len(lookups) > WAIT_S, f"the lookups of {app.name} have found {set(lookups)} instances"
        assert set(contents) == {reads[-1]} == {tls.CONTENT}, f"{app.name} has read {set(reads)}"
