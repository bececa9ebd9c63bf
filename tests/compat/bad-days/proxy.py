"""nginx in front of a cluster."""

import re

from clusters import GRPC_PORT, PORT, Cluster, until
from network import Process
from sides import COMPAT
from testkit import kill, send

MANUAL = COMPAT.parents[1] / "deploy/proxies/nginx.conf"


class Nginx:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.machine = cluster, cluster.network.add("nginx")
        self.process: Process | None = None

    def servers(self, port: int) -> str:
        return "".join(f"server {node.ip}:{port};" for node in self.cluster.nodes)

    def usual(self) -> str:
        """Returns what teams already have for Nacos: the default `max_fails`, and the next server after a 503."""
        location = "proxy_pass http://registry; proxy_set_header Host $http_host; proxy_next_upstream error timeout http_503;"
        return f"upstream registry {{ {self.servers(PORT)} }} server {{ listen {PORT}; location / {{ {location} }} }}"

    def of_manual(self) -> str:
        """Returns the manual's example, with the addresses of this cluster and without TLS."""
        text = re.sub(r"10\.0\.0\.([123]):", lambda found: f"{self.cluster.nodes[int(found[1]) - 1].ip}:", MANUAL.read_text())
        return re.sub(r"ssl_certificate.*", "", text.replace("listen 443 ssl;", f"listen {PORT};"))

    def start(self, http: str) -> None:
        """Starts nginx anew. It logs each request that a node has not answered well."""
        folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.machine.folder / "nginx.conf").write_text(f"""
            load_module /usr/lib/nginx/modules/ngx_stream_module.so;
            daemon off; user root; pid nginx.pid; events {{}}
            http {{
                {folders}
                map $upstream_status $has_failed {{ 200 0; default 1; }}
                log_format failure '$time_iso8601 $remote_addr $request_method $uri $status: $upstream_addr said $upstream_status';
                access_log failures.log failure if=$has_failed;
                server {{ listen 80; access_log off; return 200; }}
                {http}
            }}
            stream {{ upstream registry {{ {self.servers(GRPC_PORT)} }} server {{ listen {GRPC_PORT}; proxy_pass registry; }} }}
        """)
        self.kill()
        self.process = self.cluster.network.launch(self.machine, ["nginx", "-e", "stderr", "-p", ".", "-c", "nginx.conf"])
        until("nginx answers", lambda: send(80, "GET", "/", ip=self.machine.ip).status == 200, pause_s=0.05)

    def kill(self) -> None:
        if self.process:
            kill(self.process)
