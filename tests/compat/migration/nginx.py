"""A team's nginx, which leads to Nacos with its old configuration, and to muster with the files of the manual."""

import re
import signal
import subprocess
from contextlib import ExitStack

from sides import COMPAT, GRPC_OFFSET, Registries
from testkit import eventually, free_port, kill, start

ROOT = COMPAT.parents[1]


class Nginx:
    def __init__(self, sides: Registries, stack: ExitStack) -> None:
        self.sides, self.port, self.folder = sides, free_port(), sides.folder / "nginx"
        self.address = f"127.0.0.1:{self.port}"
        self.folder.mkdir()
        self.log = self.folder / "output.log"
        self.write(*self.for_nacos())
        command = ["/usr/sbin/nginx", "-e", "stderr", "-p", self.folder, "-c", "nginx.conf"]
        self.process = start(command, self.log, stdin=subprocess.DEVNULL, process_group=0)
        stack.callback(kill, self.process)
        eventually("nginx has started", lambda: "start worker process " in self.log.read_text())

    def for_nacos(self) -> tuple[str, str]:
        port = self.sides.nacos.port
        http = f"server {{ listen {self.address}; location / {{ proxy_pass http://127.0.0.1:{port}; }} }}"
        return http, f"stream {{ server {{ listen 127.0.0.1:{self.port + GRPC_OFFSET}; proxy_pass 127.0.0.1:{port + GRPC_OFFSET}; }} }}"

    def for_muster(self) -> tuple[str, str]:
        """Returns the examples for the blocks `http` and `stream`, with these addresses and without TLS."""
        http = (ROOT / "deploy/proxies/nginx.conf").read_text().replace("listen 443 ssl;", f"listen {self.address};")
        http = re.sub(r"ssl_certificate.*", "", http)
        stream = (ROOT / "deploy/proxies/nginx-stream.conf").read_text()
        stream = stream.replace("listen 9848;", f"listen 127.0.0.1:{self.port + GRPC_OFFSET};").replace("listen 1443;", "")
        for number, node in enumerate(self.sides.nodes, 1):
            http = http.replace(f"10.0.0.{number}:8848", f"127.0.0.1:{node.port}")
            stream = stream.replace(f"10.0.0.{number}:9848", f"127.0.0.1:{node.port + GRPC_OFFSET}")
        assert "10.0.0." not in http + stream and "proxy_protocol on;" in stream
        return http, stream

    def write(self, http: str, stream: str) -> None:
        folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.folder / "nginx.conf").write_text(f"""
            load_module /usr/lib/nginx/modules/ngx_stream_module.so;
            daemon off; user root; pid nginx.pid; error_log stderr notice; events {{}}
            http {{ access_log off; {folders}\n{http} }}
            {stream}
        """)

    def lead_to(self, target: int) -> None:
        """Replaces the configuration and reloads. The old worker keeps its gRPC connections."""
        self.write(*(self.for_nacos() if target == self.sides.nacos.port else self.for_muster()))
        reloads = self.reloads()
        self.process.send_signal(signal.SIGHUP)
        eventually("the old worker accepts no connections", lambda: self.reloads() > reloads)

    def reloads(self) -> int:
        return self.log.read_text().count("gracefully shutting down")
