#!/usr/bin/env python3
"""kubernetes.py PROGRAM: installs the Helm chart in a real Kubernetes, upgrades it, uses it from a pod, scales it, and restores a backup.

Kubernetes runs on this machine, in namespaces that end with the command. This needs root, micromamba, PyYAML, target/tools/debian,
and the Debian packages buildah, containerd, containernetworking-plugins, dnsmasq-base and runc. The programs of
Kubernetes come from conda-forge, and are installed to target/tools/kubernetes (800 MB). `.ci/run --full kubernetes` prepares and runs this.
With --install instead of PROGRAM, it only installs them. With --without-kubelet before PROGRAM, it runs only the checks that need no
containers: upgrades against the API server, and nodes with IPv4 and IPv6. These need only root, micromamba and PyYAML.
"""

import argparse
import base64
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

# Otherwise the import writes to this folder.
sys.dont_write_bytecode = True
from manifests import CHART, expect, node_of, reached_ports, rendered, run
from packages import TARGET, build_image

TOOLS = TARGET / "tools/kubernetes"
# Exists when all programs are installed. A download can be interrupted.
INSTALLED = TOOLS / "installed"
PROGRAMS = ["kubernetes-server=1.34", "kubernetes-node=1.34", "kubernetes-client=1.34", "kubernetes-helm=4.2", "etcd"]
# The machine has this address in the network of the pods.
HOST = "10.244.0.1"
SERVICES = "10.96.0.0/16"
API = "10.96.0.1"
# How long each step may take.
SECONDS_MAX = 120
IMAGES = ["muster", "pause"]
PAUSE = "int main(void) { for (;;) pause(); }"

CONTAINERD = """
version = 2
root = "{folder}/containerd"
state = "/run/containerd"
[grpc]
address = "/run/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:latest"
# Without it, containers do not start on machines whose root may not change this.
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "{folder}/cni"
"""

NETWORK = {
    "cniVersion": "1.0.0",
    "name": "pods",
    "plugins": [
        {
            "type": "bridge",
            "bridge": "pods",
            "isGateway": True,
            "hairpinMode": True,
            "ipam": {
                "type": "host-local",
                "dataDir": "/run/cni",
                "ranges": [[{"subnet": "10.244.0.0/24"}]],
                "routes": [{"dst": "0.0.0.0/0"}],
            },
        }
    ],
}

KERNEL_DEFAULTS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/keys/root_maxbytes": 25_000_000,
}
KUBELET = {
    "protectKernelDefaults": True,
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": False}, "webhook": {"enabled": False}, "x509": {"clientCAFile": "ca.crt"}},
    "authorization": {"mode": "AlwaysAllow"},
    "cgroupDriver": "cgroupfs",
    # Otherwise it creates cgroups with limits for the whole machine.
    "cgroupsPerQOS": False,
    "enforceNodeAllocatable": [],
    "failSwapOn": False,
    "clusterDomain": "cluster.local",
    "clusterDNS": [HOST],
    "containerRuntimeEndpoint": "unix:///run/containerd.sock",
    "evictionHard": {"memory.available": "50Mi", "nodefs.available": "1%", "imagefs.available": "1%"},
    "podLogsDir": "/run/pods",
    "resolvConf": "",
}

# A disk for each pod.
DISK = """
apiVersion: v1
kind: PersistentVolume
metadata: {{ name: disk-{number} }}
spec:
  capacity: {{ storage: 10Gi }}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {{ path: {path} }}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{{ matchExpressions: [{{ key: kubernetes.io/hostname, operator: In, values: [machine] }}] }}]
---
"""

# The last release, whose chart is upgraded.
RECORDS = TARGET.parent / "tests/upgrade"
RELEASE = (RECORDS / "releases" / (RECORDS / "previous/version").read_text().strip() / "commit").read_text().strip()
# Where that chart is unpacked, in the folder of the checks. CHART is the current one.
RELEASED_CHART = "deploy/helm/muster"
# The address of the cluster in other namespaces.
ADDRESS = "muster.default.svc"
# Runs a command in the pod of `APPLICATION`, whose command line has logged in.
IN_APPLICATION = ["kubectl", "exec", "--namespace=shop", "orders", "--"]
MUSTER = [*IN_APPLICATION, "muster"]
# A pod that keeps itself registered with the command line. It is ready while a file exists.
APPLICATION = f"""
apiVersion: v1
kind: Pod
metadata: {{ name: orders, namespace: shop }}
spec:
  enableServiceLinks: false
  containers:
    - name: orders
      image: localhost/muster
      imagePullPolicy: Never
      command: [sh, -c, "until muster login nacos < /login/password; do sleep 1; done; exec muster instance register orders $POD_IP:80"]
      env:
        - {{ name: POD_IP, valueFrom: {{ fieldRef: {{ fieldPath: status.podIP }} }} }}
        - {{ name: MUSTER_SERVER, value: "https://{ADDRESS}:8848" }}
        - {{ name: MUSTER_CA, value: /login/ca.crt }}
        - {{ name: HOME, value: /tmp }}
      volumeMounts: [{{ name: login, mountPath: /login }}]
      readinessProbe: {{ exec: {{ command: [test, -e, /tmp/ready] }}, periodSeconds: 2, timeoutSeconds: 10 }}
      # The further checks run their commands in the terminating pod.
      lifecycle: {{ preStop: {{ sleep: {{ seconds: 3600 }} }} }}
  terminationGracePeriodSeconds: 3610
  volumes: [{{ name: login, secret: {{ secretName: login }} }}]
"""

# The names and addresses of all pods, as in /etc/hosts.
NAMES = (
    '{range .items[?(@.status.podIP)]}{.status.podIP} '
    '{.spec.hostname}.{.spec.subdomain}.{.metadata.namespace}.svc.cluster.local{"\\n"}{end}'
)


def start(name, *command):
    """Starts a part of Kubernetes. It ends with the namespace of this process."""
    with open(f"{name}.log", "w") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def until(what, happens):
    """Waits until `happens` returns something true, and returns that."""
    end = time.monotonic() + SECONDS_MAX
    while not (result := happens()):
        if time.monotonic() > end:
            subprocess.run("kubectl get pods,events --all-namespaces; tail -n 5 *.log", shell=True)
            subprocess.run(["kubectl", "logs", "muster-0", "--tail=40"])
            subprocess.run([*MUSTER, "cluster", "status"])
            sys.exit(f"not within {SECONDS_MAX} s: {what}")
        time.sleep(0.2)
    return result


def succeeds(*command):
    return subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode == 0


def openssl(*options):
    subprocess.run(["openssl", *options], check=True, stderr=subprocess.DEVNULL)


def create_keys():
    """Creates the certificate of the API, one for an administrator, and the key for the tokens of pods."""
    new = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"]
    openssl(*new, "-keyout", "ca.key", "-out", "ca.crt", "-subj", "/CN=ca")
    names = f"subjectAltName=DNS:kubernetes.default.svc,IP:{API},IP:127.0.0.1"
    signed = ["-CA", "ca.crt", "-CAkey", "ca.key"]
    openssl(*new, *signed, "-keyout", "api.key", "-out", "api.crt", "-subj", "/CN=api", "-addext", names, "-addext", "basicConstraints=CA:FALSE")
    openssl(*new, *signed, "-keyout", "admin.key", "-out", "admin.crt", "-subj", "/O=system:masters/CN=admin")
    openssl("ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", "pods.key")
    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": "ca.crt"}
    settings = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "here", "user": "admin"}}],
        "clusters": [{"name": "here", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"client-certificate": "admin.crt", "client-key": "admin.key"}}],
    }
    Path("admin.conf").write_text(json.dumps(settings))


def start_api(folder: Path) -> None:
    create_keys()
    os.environ["KUBECONFIG"] = str(folder / "admin.conf")
    start("etcd", "etcd", "--data-dir=etcd", "--unsafe-no-fsync")
    start(
        "api",
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        f"--service-cluster-ip-range={SERVICES}",
        f"--advertise-address={HOST}",
        "--tls-cert-file=api.crt",
        "--tls-private-key-file=api.key",
        "--client-ca-file=ca.crt",
        "--kubelet-client-certificate=admin.crt",
        "--kubelet-client-key=admin.key",
        "--kubelet-preferred-address-types=InternalIP",
        "--service-account-key-file=pods.key",
        "--service-account-signing-key-file=pods.key",
        "--service-account-issuer=https://kubernetes.default.svc",
        "--authorization-mode=RBAC",
    )
    until("the API is ready", lambda: succeeds("kubectl", "get", "--raw", "/readyz"))


def start_kubernetes(folder):
    """Starts the parts of Kubernetes one by one, because kubeadm needs images from the internet."""
    start_api(folder)
    own = ["--kubeconfig=admin.conf"]
    controllers = ["--service-account-private-key-file=pods.key", "--root-ca-file=ca.crt", "--leader-elect=false"]
    start("controllers", "kube-controller-manager", *own, *controllers)
    start("scheduler", "kube-scheduler", *own, "--leader-elect=false")
    # Otherwise it ends, because a network namespace may not change the machine's limit of connections.
    start("proxy", "kube-proxy", *own, "--hostname-override=machine", "--conntrack-max-per-core=0")
    Path("cni").mkdir()
    Path("cni/pods.conflist").write_text(json.dumps(NETWORK))
    Path("containerd.toml").write_text(CONTAINERD.format(folder=folder))
    start("containerd", "containerd", "--config", "containerd.toml")
    until("containerd is ready", lambda: succeeds("ctr", "--address", "/run/containerd.sock", "version"))
    Path("kubelet.yaml").write_text(json.dumps(KUBELET))
    machine = ["--hostname-override=machine", f"--node-ip={HOST}", f"--root-dir={folder}/kubelet"]
    start("kubelet", "kubelet", *own, "--config=kubelet.yaml", *machine)
    until("the machine is ready", lambda: succeeds("kubectl", "wait", "--for=condition=Ready", "node/machine", "--timeout=1s"))
    start_names()


def start_names():
    """Starts a name server for the pods, which reads a file that a loop writes. CoreDNS is in none of the package sources."""
    Path("names").mkdir()
    Path("names/api").write_text(f"{API} kubernetes.default.svc\n")
    listen = ["--local=/cluster.local/", f"--listen-address={HOST}", "--bind-interfaces", "--no-resolv", "--no-hosts", f"--hostsdir={Path.cwd()}/names"]
    server = start("names", "dnsmasq", "--keep-in-foreground", "--user=root", "--pid-file=", *listen)
    # dnsmasq forgets addresses that have left the file only when it receives SIGHUP.
    loop = f"""while sleep 0.2; do
      kubectl get pods -o jsonpath='{NAMES}' > new || continue
      cmp -s new names/pods || {{ cp new names/pods; kill -HUP {server.pid}; }}
    done"""
    start("pods", "sh", "-c", loop)


def write_images(program):
    """Writes the images to files. This needs the network of the machine."""
    buildah, reason = build_image(program, Path.cwd())
    if reason:
        sys.exit(reason)
    Path("pause.c").write_text(f"#include <unistd.h>\n{PAUSE}\n")
    run("cc", "-static", "-o", "pause", "pause.c")
    Path("pause.file").write_text('FROM scratch\nCOPY pause /\nENTRYPOINT ["/pause"]\n')
    run(*buildah, "build", "--quiet", "--tag", "pause", "--file", "pause.file", ".")
    for name in IMAGES:
        run(*buildah, "push", "--quiet", name, f"docker-archive:{name}.tar:localhost/{name}:latest")


def in_application(*command):
    return run(*IN_APPLICATION, *command)


def muster(*command):
    return run(*MUSTER, *command)


def secret(name, key):
    return base64.b64decode(json.loads(run("kubectl", "get", "secret", name, "--output=json"))["data"][key]).decode()


def rolled_out():
    run("kubectl", "rollout", "status", "statefulset/muster", f"--timeout={3 * SECONDS_MAX}s")


def expect_members(ids):
    """Waits until these members vote and are ready."""

    def are_ready():
        # The command fails while a member is not ready.
        command = [*MUSTER, "cluster", "status", "--output", "json"]
        status = subprocess.run(command, capture_output=True)
        members = json.loads(status.stdout)["members"] if status.returncode == 0 else []
        return [member["id"] for member in members if member["voter"] and member["ready"]] == ids == [member["id"] for member in members]

    until(f"the members are {ids}", are_ready)
    print(f"ok: {len(ids)} nodes", flush=True)


def check_upgrade():
    """Installs the chart of the last release, stores data, and upgrades it. Returns the arguments for further upgrades."""
    key = ["create", "secret", "generic", "muster-cluster-key", "--from-file=cluster.key=/dev/stdin"]
    run("kubectl", *key, text=(cluster_key := run("./muster", "key", "new")))
    values = ["--set", "image=localhost/muster,storage.class=local"]
    # Without a login, because the upgrade shall create the administrator.
    run("helm", "install", "muster", RELEASED_CHART, *values, "--set", "access=open")
    rolled_out()
    publish = ["curl", "-fsS", "http://127.0.0.1:8848/nacos/v1/cs/configs", "-d", "dataId=kept&group=DEFAULT_GROUP&content=old"]
    run("kubectl", "exec", "muster-0", "--", *publish)
    print("ok: the chart of the last release", flush=True)
    run("kubectl", "create", "namespace", "shop")
    new = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-CA", "ca.crt", "-CAkey", "ca.key", "-subj", "/CN=muster"]
    names = f"subjectAltName=DNS:{ADDRESS},DNS:*.muster-peers.default.svc,IP:127.0.0.1"
    openssl(*new, "-keyout", "tls.key", "-out", "tls.crt", "-addext", names, "-addext", "basicConstraints=CA:FALSE")
    run("kubectl", "create", "secret", "tls", "muster-tls", "--cert=tls.crt", "--key=tls.key")
    more = "generateSecrets=true,adminSecret=muster-admin,tlsSecret=muster-tls,service.type=NodePort,pods.mode=on,pods.namespaces={shop}"
    chart = ["muster", CHART, *values, "--set", more, "--set", "resources.requests.cpu=10m"]
    run("helm", "upgrade", *chart)
    rolled_out()
    if secret("muster-cluster-key", "cluster.key") != cluster_key:
        sys.exit("the chart has replaced the key")
    print("ok: the upgrade", flush=True)
    return chart


def check_application():
    """Uses the cluster from a pod in another namespace, with TLS and the generated password."""
    address = run("kubectl", "get", "service", "muster", "--output=jsonpath={.spec.clusterIP}")
    Path("names/service").write_text(f"{address} {ADDRESS}.cluster.local\n")
    login = ["--from-file=ca.crt", "--from-file=password=/dev/stdin"]
    run("kubectl", "create", "secret", "generic", "login", "--namespace=shop", *login, text=secret("muster-admin", "password"))
    run("kubectl", "apply", "-f", "-", text=APPLICATION)
    until("the application runs", lambda: succeeds(*MUSTER, "cluster", "status"))
    if muster("config", "get", "kept").strip() != "old":
        sys.exit("the upgrade has lost a configuration")
    curl = ["curl", "-fsS", "--cacert", "/login/ca.crt"]
    servers = [f"muster-{number}.muster-peers.default.svc:8848" for number in range(3)]
    until(f"the servers are {servers}", lambda: in_application(*curl, f"https://{ADDRESS}:8848/nacos/serverlist").split() == servers)
    in_application(*curl, f"https://{servers[2]}/health/ready")
    run("curl", "-fsS", "--noproxy", "*", "--cacert", "ca.crt", "--resolve", f"{ADDRESS}:30848:{HOST}", f"https://{ADDRESS}:30848/health/ready")
    own = in_application("printenv", "POD_IP").strip()
    until("the application registers", lambda: succeeds(*MUSTER, "service", "show", "orders"))

    def explains(text):
        until(text, lambda: text in muster("instance", "why", "orders", f"{own}:80"))

    explains("its pod shop/orders is not ready")
    in_application("touch", "/tmp/ready")
    explains("clients use it")
    run("kubectl", "delete", "pod", "--namespace=shop", "orders", "--wait=false")
    explains("its pod shop/orders is terminating")
    print("ok: an application", flush=True)


def check_scaling_without_permission() -> None:
    """Scales from three nodes to two while the API refuses their hook, and follows the advice in docs/operations/nodes.md."""
    pod = get("pod/muster-2")["metadata"]["uid"]
    run("kubectl", "delete", "rolebinding", "muster")
    run("kubectl", "scale", "statefulset/muster", "--replicas=2")
    failed_hook = f"--field-selector=reason=FailedPreStopHook,involvedObject.uid={pod}"
    until("the hook of muster-2 fails visibly", lambda: run("kubectl", "get", "events", failed_hook, "--ignore-not-found"))
    until("muster-2 has stopped", lambda: get("pod/muster-2") is None)
    muster("cluster", "remove", "3")
    expect_members([1, 2])
    print("ok: a node that could not leave", flush=True)


def check_restore(chart: list[str | Path]) -> None:
    """Replaces a cluster of three nodes by the steps in docs/operations/helm-chart.md."""
    password = secret("muster-admin", "password")
    variables = [f"HOME={Path.cwd()}", "MUSTER_SERVER=https://127.0.0.1:8848", "MUSTER_CA=ca.crt"]
    operator = ["env", "-i", *variables, "./muster"]

    def connect() -> subprocess.Popen[bytes]:
        forward = start("forward", "kubectl", "port-forward", "muster-0", "8848")
        login = [*operator, "login", "nacos"]
        until("the operator logs in", lambda: subprocess.run(login, input=password, text=True, capture_output=True).returncode == 0)
        return forward

    def is_reached() -> bool:
        return succeeds(*IN_APPLICATION, "curl", "-fsS", "--max-time", "5", "--cacert", "/login/ca.crt", f"https://{ADDRESS}:8848/health/live")

    forward = connect()
    run(*operator, "snapshot", "save", "muster.backup")
    forward.terminate()
    run(*operator, "snapshot", "inspect", "muster.backup")
    run("helm", "upgrade", *chart, "--set-string", "settings.MUSTER_BACKUP__AWAIT_RESTORE=true")
    run("kubectl", "scale", "statefulset/muster", "--replicas=0")
    run("kubectl", "delete", "pvc", "--selector", "app=muster")
    run("kubectl", "scale", "statefulset/muster", "--replicas=3")
    until("the cluster waits", lambda: "waits for the backup" in subprocess.run(["kubectl", "logs", "muster-0"], text=True, capture_output=True).stdout)
    forward = connect()
    if succeeds(*operator, "config", "get", "kept"):
        sys.exit("the new cluster has the old data before the restore")
    if is_reached():
        sys.exit("the application reaches the empty cluster")
    run(*operator, "snapshot", "restore", "muster.backup")
    forward.terminate()
    rolled_out()
    until("the application reaches the cluster", is_reached)
    in_application("sh", "-c", "muster login nacos < /login/password")
    if muster("config", "get", "kept").strip() != "old":
        sys.exit("the restore has lost a configuration")
    expect_members([1, 2, 3])
    print("ok: the restore", flush=True)


def check_doctor() -> None:
    """Checks that scaling has left no problem. The only one is the application, whose pod is terminating."""
    command = [*MUSTER, "doctor"]
    report = subprocess.run(command, capture_output=True, text=True)
    problems = [line for line in report.stdout.splitlines() if line.startswith("- ")]
    # The pods ask for almost no CPU, so this one depends on the load of the machine.
    problems = [problem for problem in problems if "too little CPU time" not in problem]
    if len(problems) != 1 or not problems[0].endswith("pod shop/orders is terminating"):
        sys.exit(f"the doctor should report only the terminating pod:\n{report.stdout}{report.stderr}")
    print("ok: the doctor", flush=True)


def check(folder):
    start_kubernetes(folder)
    for name in IMAGES:
        run("ctr", "--address", "/run/containerd.sock", "--namespace", "k8s.io", "images", "import", f"{name}.tar")
    # Five for the largest cluster, and three empty ones for the restore.
    disks = [folder / f"disk-{number}" for number in range(8)]
    for disk in disks:
        disk.mkdir()
    run("kubectl", "apply", "-f", "-", text="".join(DISK.format(number=number, path=path) for number, path in enumerate(disks)))
    chart = check_upgrade()
    check_application()
    expect_members([1, 2, 3])
    run("helm", "upgrade", *chart, "--set", "nodes=5")
    expect_members([1, 2, 3, 4, 5])
    run("kubectl", "scale", "statefulset/muster", "--replicas=3")
    expect_members([1, 2, 3])
    # The disks of these nodes are those of the members that have left.
    run("kubectl", "scale", "statefulset/muster", "--replicas=5")
    expect_members([1, 2, 3, 4, 5])
    run("kubectl", "rollout", "restart", "statefulset/muster")
    rolled_out()
    expect_members([1, 2, 3, 4, 5])
    run("helm", "upgrade", *chart, "--set", "nodes=3")
    expect_members([1, 2, 3])
    run("kubectl", "scale", "statefulset/muster", "--replicas=1")
    expect_members([1])
    check_doctor()
    run("kubectl", "scale", "statefulset/muster", "--replicas=3")
    expect_members([1, 2, 3])
    check_restore(chart)
    check_scaling_without_permission()


def get(*what: str) -> Any:
    """Returns an object of the API, or None."""
    return json.loads(run("kubectl", "get", *what, "--ignore-not-found", "--output=json") or "null")


def run_job(name: str) -> None:
    """Does the work of the kubelet and of the controller: runs the script of a job with the token of its account, and reports success."""
    pod = get("job", name)["spec"]["template"]["spec"]
    account = Path("/run/secrets/kubernetes.io/serviceaccount")
    account.mkdir(parents=True, exist_ok=True)
    (account / "token").write_text(run("kubectl", "create", "token", pod["serviceAccountName"]).strip())
    (account / "namespace").write_text("default")
    shutil.copy("ca.crt", account)
    Path(".curlrc").write_text("connect-to = kubernetes.default.svc:443:127.0.0.1:6443\n")
    [container] = pod["containers"]
    subprocess.run(container["command"] + container["args"], env={"PATH": os.environ["PATH"], "CURL_HOME": "."}, check=True)
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    conditions = [{"type": kind, "status": "True"} for kind in ("SuccessCriteriaMet", "Complete")]
    set_status("job", name, {"startTime": now, "completionTime": now, "succeeded": 1, "conditions": conditions})


def set_status(kind: str, name: str, status: dict[str, object]) -> None:
    run("kubectl", "patch", kind, name, "--subresource=status", "--type=merge", "--patch", json.dumps({"status": status}))


def upgrade_without_kubelet(release: str, *options: str) -> bool:
    """Upgrades a release to this chart. Returns whether that has needed the job that releases the number of replicas."""
    job = f"{release}-replicas"
    helm = subprocess.Popen(["helm", "upgrade", release, CHART, *options], stdout=subprocess.DEVNULL)
    until("the upgrade ends or waits for its job", lambda: helm.poll() is not None or get("job", job))
    has_job = helm.poll() is None
    if has_job:
        run_job(job)
    if helm.wait(SECONDS_MAX):
        sys.exit(f"helm upgrade {' '.join(options)} failed")
    return has_job


def check_upgrade_after_scaling() -> None:
    """Checks that an upgrade sets the value `nodes`, whoever has changed the number of replicas."""
    run("helm", "install", "muster", RELEASED_CHART)
    scale = ["scale", "statefulset/muster", "--replicas=5"]
    patch = ["patch", "statefulset/muster", "--patch", '{"spec":{"replicas":7}}']
    for change, options, replicas, needs_job in [
        (scale, ["--reuse-values"], 3, True),
        ([], ["--set=nodes=1"], 1, False),
        (scale, ["--set=nodes=5"], 5, False),
        # Helm and kubectl now own the field together.
        ([], ["--set=nodes=3"], 3, True),
        (patch, ["--set=nodes=5,imageTag=20261231"], 5, True),
        # Scaling to 0 leaves the field without an owner.
        (["scale", "statefulset/muster", "--replicas=0"], ["--reuse-values"], 5, False),
    ]:
        if change:
            run("kubectl", *change)
        has_job = upgrade_without_kubelet("muster", *options)
        found = (get("statefulset/muster")["spec"]["replicas"], has_job)
        if found != (replicas, needs_job):
            sys.exit(f"after {change} and an upgrade with {options}, the replicas and the use of the job are {found}")
        owners = [entry["manager"] for entry in get("statefulset/muster", "--show-managed-fields")["metadata"]["managedFields"]]
        if has_job and owners != ["helm"]:
            sys.exit(f"after {change} and an upgrade with {options}, the job has left the owners {owners}")
    print("ok: upgrades after kubectl scale", flush=True)


def deploy(tool: str, namespace: str, chart: Path | str, dns_port: int | None) -> dict[tuple[str, str], Any]:
    """Installs or upgrades the release `muster`, and returns its live objects."""
    place = f"--namespace={namespace}"
    release = ["muster", chart, place, *([f"--set=settings.MUSTER_DNS__LISTEN=0.0.0.0:{dns_port}"] if dns_port else [])]
    if tool == "kubectl":
        run("kubectl", "apply", place, "-f", "-", text=run("helm", "template", *release))
    else:
        # Without server-side apply, Helm 4 patches as Helm 3 does.
        run("helm", "upgrade", "--install", *release, f"--server-side={tool == 'helm-4'}".lower())
    return {(item["kind"], item["metadata"]["name"]): item for item in get("services,statefulsets,networkpolicies", place)["items"]}


def check_dns_in_upgrades() -> None:
    """Checks that DNS has UDP and TCP after an upgrade that turns it on, changes its port or keeps it."""
    for tool in ["helm-3", "helm-4", "kubectl"]:
        run("kubectl", "create", "namespace", f"{tool}-new")
        deploy(tool, f"{tool}-new", RELEASED_CHART, None)
        for port in [8600, 8600, 8653]:
            live = deploy(tool, f"{tool}-new", CHART, port)
            expect(f"DNS with {tool}", reached_ports(live, "muster-resolver"), {f"{port}/UDP", f"{port}/TCP"})
        run("kubectl", "create", "namespace", f"{tool}-kept")
        before = deploy(tool, f"{tool}-kept", RELEASED_CHART, 8600)
        live = deploy(tool, f"{tool}-kept", CHART, 8600)
        expect(f"the ports after an upgrade with {tool}", reached_ports(live, "muster"), reached_ports(before, "muster"))
    print("ok: DNS after upgrades", flush=True)


def check_upgrade_on_openshift() -> None:
    """Checks that nodes which run as the user 8848 keep that user, and that nodes which OpenShift has refused lose it."""
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "securitycontextconstraints", "kind": "SecurityContextConstraints"}
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "securitycontextconstraints.security.openshift.io"},
        "spec": {"group": "security.openshift.io", "scope": "Cluster", "names": names, "versions": [version]},
    }
    # While the API is not that of OpenShift, the chart names the user 8848.
    for release in ["running", "refused"]:
        run("helm", "install", release, RELEASED_CHART)
    run("kubectl", "create", "-f", "-", text=json.dumps(definition))
    until("the API is that of OpenShift", lambda: "security.openshift.io/v1" in run("kubectl", "api-versions"))
    for release, pods, expected in [("running", 3, 8848), ("refused", 0, None)]:
        set_status("statefulset", release, {"replicas": pods})
        upgrade_without_kubelet(release)
        user = get("statefulset", release)["spec"]["template"]["spec"]["securityContext"].get("runAsUser")
        if user != expected:
            sys.exit(f"on OpenShift, the {release} nodes get the user {user}")
    print("ok: upgrades on OpenShift", flush=True)


def create_pod_network(name: str, addresses: list[str]) -> None:
    """Creates a network namespace at the bridge `pods`. Without an IPv6 address, IPv6 is off there."""
    run("ip", "netns", "add", name)
    run("ip", "link", "add", name, "master", "pods", "up", "type", "veth", "peer", "name", "eth0", "netns", name)
    if not any(":" in address for address in addresses):
        run("ip", "netns", "exec", name, "sysctl", "-q", "net.ipv6.conf.all.disable_ipv6=1")
    for address in addresses:
        network = [f"{address}/64", "nodad"] if ":" in address else [f"{address}/24"]
        run("ip", "-n", name, "address", "add", *network, "dev", "eth0")
    for device in ("lo", "eth0"):
        run("ip", "-n", name, "link", "set", device, "up")


def check_cluster_at(case: str, patterns: list[str]) -> None:
    """Starts three nodes with the script and the variables of the chart, and uses them at each of their addresses."""
    objects = rendered()
    node, folder = node_of(objects), Path(case).resolve()
    folder.mkdir()
    (folder / "cluster.key").touch(0o600)
    (folder / "cluster.key").write_text(run("./muster", "key", "new"))
    pods = [[pattern.format(number + 2) for pattern in patterns] for number in range(3)]
    # A headless Service has the addresses of the cluster's first IP version.
    (folder / "hosts").write_text("".join(f"{pod[0]} muster-{number}.muster-peers.default.svc\n" for number, pod in enumerate(pods)))
    os.environ["HOME"] = str(folder)
    nodes = []
    for number, addresses in enumerate(pods):
        create_pod_network(f"{case}-{number}", addresses)
        variables = {variable["name"]: variable.get("value") for variable in node["env"]} | objects["ConfigMap", "muster-members"]["data"]
        variables |= {"HOSTNAME": f"muster-{number}", "NODE_NAMESPACE": "default", "NODE_ADDRESSES": ",".join(addresses)}
        variables |= {"MUSTER_DATA_DIR": folder / str(number), "MUSTER_PEER__CLUSTER_KEY": folder / "cluster.key"}
        variables |= {"PATH": f"{Path.cwd()}:{os.environ['PATH']}"}
        in_pod = ["ip", "netns", "exec", f"{case}-{number}", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', folder / "hosts"]
        settings = [f"{name}={value}" for name, value in variables.items()]
        nodes.append(start(f"{case}-{number}", *in_pod, "env", "-i", *settings, *node["command"], *node["args"]))
    servers = {address: f"[{address}]:8848" if ":" in address else f"{address}:8848" for pod in pods for address in pod}
    for server in servers.values():
        until(f"{server} is ready", lambda: succeeds("curl", "-fsS", "--noproxy", "*", f"http://{server}/health/ready"))
    # As with `kubectl exec`, the command finds the token by itself.
    run("ip", "netns", "exec", f"{case}-0", "./muster", "user", "first-admin", text="secret\n")
    for address, server in servers.items():
        os.environ["MUSTER_SERVER"] = f"http://{server}"
        run("./muster", "login", "nacos", text="secret\n")
        # This write needs a majority.
        run("./muster", "namespace", "create", f"at-{address.encode().hex()}")
        socket.create_connection((address, 9848), SECONDS_MAX).close()
    del os.environ["MUSTER_SERVER"]
    for process in nodes:
        process.kill()
    print(f"ok: nodes at {' and '.join(pods[0])}", flush=True)


def check_without_kubelet(folder: Path) -> None:
    # Commands must reach the nodes directly.
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = "*"
    run("ip", "address", "add", "fd00:244::1/64", "dev", "pods", "nodad")
    check_cluster_at("ipv6", ["fd00:244::1:{}"])
    check_cluster_at("both", ["10.244.0.{}", "fd00:244::2:{}"])
    check_cluster_at("ipv4", ["10.244.0.1{}"])
    start_api(folder)
    check_upgrade_after_scaling()
    check_dns_in_upgrades()
    check_upgrade_on_openshift()


def container_cgroups() -> set[Path]:
    """Returns the cgroups that containerd has created for Kubernetes."""
    root = Path("/sys/fs/cgroup")
    return {path.resolve() for top in [*root.glob("k8s.io"), *root.glob("*/k8s.io")] for path in top.glob("**/")}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--without-kubelet", action="store_true")
    task = parser.add_mutually_exclusive_group(required=True)
    task.add_argument("program", nargs="?", type=Path)
    task.add_argument("--install", action="store_true")
    task.add_argument("--inside", choices=["with-kubelet", "without-kubelet"], help="how the script calls itself in its namespaces")
    arguments = parser.parse_args()
    if arguments.inside:
        os.environ["PATH"] += f":{TOOLS}/bin"
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        # A kubelet sets these for the whole machine, unless it finds these values. Only this mount namespace sees them.
        for name, value in KERNEL_DEFAULTS.items():
            shown = Path("/run", name.replace("/", "."))
            shown.write_text(f"{value}\n")
            run("mount", "--bind", shown, f"/proc/sys/{name}")
        run("sysctl", "-q", "net.ipv4.ip_forward=1")
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "pods", "type", "bridge")
        run("ip", "address", "add", f"{HOST}/24", "dev", "pods")
        run("ip", "link", "set", "pods", "up")
        return check(Path.cwd()) if arguments.inside == "with-kubelet" else check_without_kubelet(Path.cwd())
    if not INSTALLED.exists():
        shutil.rmtree(TOOLS, ignore_errors=True)
        run("micromamba", "create", "--quiet", "--yes", "--prefix", TOOLS, "--channel", "conda-forge", *PROGRAMS)
        INSTALLED.touch()
    if arguments.install:
        return
    program = arguments.program.resolve()
    check_in_namespaces(program, "without-kubelet")
    if not arguments.without_kubelet:
        check_in_namespaces(program, "with-kubelet")


def check_in_namespaces(program: Path, part: str) -> None:
    """Runs a part of the checks in a new folder and in new namespaces. Ends the program if they fail."""
    with tempfile.TemporaryDirectory(prefix="kubernetes-", dir=TARGET) as folder:
        os.chdir(folder)
        run("strip", "-o", "muster", program)
        run("git", "-C", TARGET.parent, "archive", f"--output={folder}/release.tar", RELEASE, "deploy/helm")
        run("tar", "--extract", "--file=release.tar")
        if part == "with-kubelet":
            write_images(Path("muster"))
        namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        earlier = container_cgroups()
        failed = subprocess.run([*namespaces, sys.executable, __file__, "--inside", part]).returncode
        # The containers have ended with the namespace, but their empty cgroups have not.
        for cgroup in sorted(container_cgroups() - earlier, reverse=True):
            cgroup.rmdir()
        os.chdir(TARGET)
    if failed:
        sys.exit(failed)


main()
