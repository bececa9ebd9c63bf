"""An API server of Kubernetes with the ready pod 10.1.0.1 and the unready pod 10.1.0.2. Writes `kubeconfig` when it listens."""

import http.server
import json
import ssl
import subprocess
import time
from pathlib import Path

KUBECONFIG = """
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: ca.crt}}]
users: [{name: test, user: {token: test}}]
"""


def pod(number: int, ready: str) -> dict[str, object]:
    metadata = {"uid": str(number), "namespace": "shop", "name": f"orders-{number}", "resourceVersion": "1"}
    conditions = [{"type": "Ready", "status": ready}]
    return {"metadata": metadata, "status": {"phase": "Running", "podIPs": [{"ip": f"10.1.0.{number}"}], "conditions": conditions}}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        is_watch = "watch=" in self.path
        body = b"" if is_watch else json.dumps({"metadata": {"resourceVersion": "1"}, "items": [pod(1, "True"), pod(2, "False")]}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body) + 1))
        self.end_headers()
        if is_watch:
            time.sleep(15)
        self.wfile.write(body + b"\n")


def certificate(name: str, *options: str) -> None:
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
    subprocess.run(["openssl", "req", "-x509", *key, "-subj", f"/CN={name}", "-out", f"{name}.crt", *options], check=True, capture_output=True)


certificate("ca")
certificate("api", "-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE")
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("api.crt", "api.key")
server = http.server.ThreadingHTTPServer(("127.0.0.1", 6443), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True)
Path("kubeconfig").write_text(KUBECONFIG)
server.serve_forever()
