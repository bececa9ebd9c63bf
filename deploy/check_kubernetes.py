#!/usr/bin/env python3
"""check_kubernetes.py PROGRAM: installs the Helm chart in a real Kubernetes, and changes the number of nodes there.

Kubernetes runs on this machine, in namespaces that end with the command. This needs root, micromamba, target/tools/debian,
and the Debian packages buildah, containerd, containernetworking-plugins, dnsmasq-base, python3-yaml and runc. The programs of
Kubernetes come from conda-forge, and are installed to target/tools/kubernetes (800 MB). `.ci/run --full kubernetes` prepares and runs this.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# Otherwise the import writes to this folder.
sys.dont_write_bytecode = True
from check import CHART, run
from check_packages import TARGET, build_image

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

KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": False}, "webhook": {"enabled": False}, "x509": {"clientCAFile": "ca.crt"}},
    "authorization": {"mode": "AlwaysAllow"},
    "cgroupDriver": "cgroupfs",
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
    openssl(*new, *signed, "-keyout", "api.key", "-out", "api.crt", "-subj", "/CN=api", "-addext", names)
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


def start_kubernetes(folder):
    """Starts the parts of Kubernetes one by one, because kubeadm needs images from the internet."""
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
    own = ["--kubeconfig=admin.conf"]
    controllers = ["--service-account-private-key-file=pods.key", "--root-ca-file=ca.crt", "--leader-elect=false"]
    start("controllers", "kube-controller-manager", *own, *controllers)
    start("scheduler", "kube-scheduler", *own, "--leader-elect=false")
    start("proxy", "kube-proxy", *own, "--hostname-override=machine")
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
    listen = [f"--listen-address={HOST}", "--bind-interfaces", "--no-resolv", "--no-hosts", f"--hostsdir={Path.cwd()}/names"]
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


def muster(*command, text=None):
    return run("kubectl", "exec", "-i", "muster-0", "--", "muster", *command, text=text)


def expect_members(ids):
    """Waits until these members vote and are ready."""

    def are_ready():
        members = json.loads(muster("cluster", "status", "--output", "json"))["members"]
        return [member["id"] for member in members if member["voter"] and member["ready"]] == ids == [member["id"] for member in members]

    until(f"the members are {ids}", are_ready)
    print(f"ok: {len(ids)} nodes", flush=True)


def check(folder):
    start_kubernetes(folder)
    for name in IMAGES:
        run("ctr", "--address", "/run/containerd.sock", "--namespace", "k8s.io", "images", "import", f"{name}.tar")
    disks = [folder / f"disk-{number}" for number in range(5)]
    for disk in disks:
        disk.mkdir()
    run("kubectl", "apply", "-f", "-", text="".join(DISK.format(number=number, path=path) for number, path in enumerate(disks)))
    # As in "Install the nodes in Kubernetes" of docs/install.md.
    key = ["create", "secret", "generic", "muster-cluster-key", "--from-file=cluster.key=/dev/stdin"]
    run("kubectl", *key, text=run("./muster", "key", "new"))
    chart = ["muster", CHART, "--set", "image=localhost/muster,storage.class=local"]
    ready = ["kubectl", "rollout", "status", "statefulset/muster", f"--timeout={SECONDS_MAX}s"]
    run("helm", "install", *chart)
    run(*ready)
    muster("user", "first-admin", text="a long password\n")
    muster("login", "nacos", text="a long password\n")
    expect_members([1, 2, 3])
    run("helm", "upgrade", *chart, "--set", "nodes=5")
    expect_members([1, 2, 3, 4, 5])
    run("kubectl", "scale", "statefulset/muster", "--replicas=3")
    expect_members([1, 2, 3])
    # The disks of these nodes are those of the members that have left.
    run("kubectl", "scale", "statefulset/muster", "--replicas=5")
    expect_members([1, 2, 3, 4, 5])
    run("kubectl", "rollout", "restart", "statefulset/muster")
    run(*ready)
    expect_members([1, 2, 3, 4, 5])
    run("kubectl", "scale", "statefulset/muster", "--replicas=1")
    expect_members([1])
    print(muster("doctor"))


def main():
    if sys.argv[1] == "--inside":
        os.environ["PATH"] += f":{TOOLS}/bin"
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        run("sysctl", "-q", "net.ipv4.ip_forward=1")
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "pods", "type", "bridge")
        run("ip", "address", "add", f"{HOST}/24", "dev", "pods")
        run("ip", "link", "set", "pods", "up")
        return check(Path.cwd())
    program = Path(sys.argv[1]).resolve()
    if not INSTALLED.exists():
        shutil.rmtree(TOOLS, ignore_errors=True)
        run("micromamba", "create", "--quiet", "--yes", "--prefix", TOOLS, "--channel", "conda-forge", *PROGRAMS)
        INSTALLED.touch()
    with tempfile.TemporaryDirectory(prefix="kubernetes-", dir=TARGET) as folder:
        os.chdir(folder)
        run("strip", "-o", "muster", program)
        write_images(Path("muster"))
        namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        failed = subprocess.run([*namespaces, sys.executable, __file__, "--inside"]).returncode
    sys.exit(failed)


main()
