"""A real API server with etcd. There is no kubelet: the tests write the status of pods."""

import base64
import contextlib
import http.client
import http.server
import json
import os
import ssl
import subprocess
import threading
import time
from typing import Any

from testkit import Case, call, eventually, node_arguments, send

MUSTER = os.environ["MUSTER"]
PODS = "/api/v1/namespaces/shop/pods"
ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"


def timestamp(seconds_ago: int = 0) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - seconds_ago))


class SlowProxy(http.server.ThreadingHTTPServer):
    """Passes requests on to the API server. It delays the pages of lists, and can let a watch expire."""

    def __init__(self, case: KubernetesCase, page_seconds: float) -> None:
        super().__init__(("127.0.0.1", 6444), Forwarder)
        self.to_server = case.tls
        self.page_seconds = page_seconds
        self.pages = 0
        self.expires_next_watch = False
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(case.folder / "api.crt", case.folder / "api.key")
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        kubeconfig = case.folder / "kubeconfig"
        kubeconfig.write_text(kubeconfig.read_text().replace("127.0.0.1:6443", "127.0.0.1:6444"))
        threading.Thread(target=self.serve_forever, daemon=True).start()
        case.addCleanup(self.server_close)
        case.addCleanup(self.shutdown)


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: SlowProxy

    def do_GET(self) -> None:
        proxy = self.server
        self.close_connection = True
        if "watch=1" in self.path and proxy.expires_next_watch:
            proxy.expires_next_watch = False
            self.send_error(410)
            return
        if "limit=500" in self.path:
            time.sleep(proxy.page_seconds)
            proxy.pages += 1
        connection = http.client.HTTPSConnection("127.0.0.1", 6443, context=proxy.to_server, timeout=60)
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", self.path, headers={"Authorization": self.headers["Authorization"]})
            response = connection.getresponse()
            self.send_response(response.status)
            self.send_header("Transfer-Encoding", "chunked")
            self.send_header("Connection", "close")
            self.end_headers()
            while data := response.read1(1 << 16):
                self.wfile.write(b"%x\r\n%b\r\n" % (len(data), data))
            self.wfile.write(b"0\r\n\r\n")

    def log_message(self, *_: object) -> None:
        pass


class KubernetesCase(Case):
    def setUp(self) -> None:
        super().setUp()
        key = ["-newkey", "rsa:2048", "-nodes", "-keyout", "api.key", "-out", "api.crt"]
        names = ["-subj", "/CN=api", "-addext", "subjectAltName=IP:127.0.0.1"]
        subprocess.run(["openssl", "req", "-x509", *key, *names], cwd=self.folder, check=True, capture_output=True)
        (self.folder / "tokens.csv").write_text("admin-token,admin,1,system:masters\nmuster-token,muster,2\n")
        self.tls = ssl.create_default_context(cafile=self.folder / "api.crt")
        authority = base64.b64encode((self.folder / "api.crt").read_bytes()).decode()
        kubeconfig = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "muster"}}],
            "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority-data": authority}}],
            "users": [{"name": "muster", "user": {"token": "muster-token"}}],
        }
        (self.folder / "kubeconfig").write_text(json.dumps(kubeconfig))
        self.start_etcd("etcd")
        self.start_api()
        self.api("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        self.allow("list", "watch")
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "muster"}
        binding = {"metadata": {"name": "muster"}, "roleRef": role, "subjects": [{"kind": "User", "name": "muster"}]}
        self.api("POST", ROLES.replace("roles", "rolebindings"), binding)

    def start_etcd(self, folder: str) -> None:
        self.etcd = self.start(folder, "etcd", f"--data-dir={folder}", "--unsafe-no-fsync")

    def start_api(self) -> None:
        flags = {
            "etcd-servers": "http://127.0.0.1:2379",
            "advertise-address": "10.244.0.1",
            "service-cluster-ip-range": "10.96.0.0/24",
            "tls-cert-file": "api.crt",
            "tls-private-key-file": "api.key",
            "token-auth-file": "tokens.csv",
            "service-account-key-file": "api.key",
            "service-account-signing-key-file": "api.key",
            "service-account-issuer": "https://kubernetes.default.svc",
            "authorization-mode": "RBAC",
            "disable-admission-plugins": "ServiceAccount",
        }
        self.server = self.start("api", "kube-apiserver", *(f"--{name}={value}" for name, value in flags.items()))

        def is_ready() -> bool:
            with contextlib.suppress(OSError):
                return bool(self.api("GET", "/readyz"))
            return False

        eventually("the API server is ready", is_ready, within_s=300, pause_s=1)

    def api(self, method: str, path: str, body: object = None) -> Any:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", 6443, context=self.tls, timeout=60)) as connection:
            headers = {"Authorization": "Bearer admin-token", "Content-Type": kind}
            connection.request(method, path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status >= 300:
            raise OSError(f"{method} {path}: {text}")
        return json.loads(text) if text.startswith("{") else text

    def allow(self, *verbs: str) -> None:
        """Sets what the nodes may do with pods."""
        rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": verbs}]
        self.api("PUT", f"{ROLES}/muster", {"metadata": {"name": "muster"}, "rules": rules})

    def create_pod(self, name: str, ip: str, **spec: object) -> None:
        """Creates a pod that is not ready yet."""
        spec |= {"nodeName": "machine", "containers": [{"name": "app", "image": "app"}]}
        self.api("POST", PODS, {"metadata": {"name": name}, "spec": spec})
        started = timestamp(seconds_ago=60)
        status = {"phase": "Running", "startTime": started, "podIP": ip, "podIPs": [{"ip": ip}]}
        conditions = [{"type": "Ready", "status": "False", "lastTransitionTime": started}]
        self.api("PATCH", f"{PODS}/{name}/status", {"status": status | {"conditions": conditions}})

    def copy_pod(self, original: str, copies: int) -> None:
        """Writes copies with other names and addresses directly into etcd, which is a hundred times faster."""
        pod = self.api("GET", f"{PODS}/{original}")
        del pod["metadata"]["resourceVersion"]
        pod["spec"]["containers"][0]["env"] = [{"name": "PADDING", "value": "x" * 2_000}]

        def put(number: int) -> object:
            name, ip = f"orders-7d9c6b5f4d-{number:05}", f"10.245.{number // 250}.{number % 250}"
            pod["metadata"] |= {"name": name, "uid": f"uid-{number}"}
            pod["status"] |= {"podIP": ip, "podIPs": [{"ip": ip}]}
            key, value = (base64.b64encode(text.encode()).decode() for text in (f"/registry/pods/shop/{name}", json.dumps(pod)))
            return {"request_put": {"key": key, "value": value}}

        for first in range(0, copies, 100):
            body = json.dumps({"success": [put(number) for number in range(first, first + 100)]})
            self.assertEqual(send(2379, "POST", "/v3/kv/txn", body=body).status, 200)

    def set_ready(self, name: str, is_ready: bool = True) -> None:
        conditions = [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": timestamp()}]
        self.api("PATCH", f"{PODS}/{name}/status", {"status": {"conditions": conditions}})

    def delete_pod(self, name: str, grace_seconds: int = 30) -> None:
        """With a grace period, the pod stays as terminating."""
        self.api("DELETE", f"{PODS}/{name}?gracePeriodSeconds={grace_seconds}")

    def start_node(self, address: str, mode: str, members: list[str], *settings: str) -> subprocess.Popen[bytes]:
        given = [f"pods.mode={mode}", "pods.kubeconfig=kubeconfig", *settings]
        name = address.replace(":", "-")
        return self.start(name, MUSTER, *node_arguments(address, name, given, members))

    def start_cluster(self, *modes: str) -> list[str]:
        """Starts a node for each mode, and returns their addresses."""
        members = [f"127.0.0.1:{self.port + 10 * number}" for number in range(len(modes))]
        self.nodes = [self.start_node(address, mode, members) for address, mode in zip(members, modes, strict=True)]
        self.ready(*members)
        return members

    def listed(self, node: str, service: str = "orders") -> list[str]:
        """Returns the hosts that a client gets."""
        return sorted(host["ip"] for host in json.loads(call(node, f"/nacos/v1/ns/instance/list?serviceName={service}"))["hosts"])
