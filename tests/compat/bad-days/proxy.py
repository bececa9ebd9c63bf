"""nginx in front of Nacos, as teams have it: with the default `max_fails`, and the next server after a 503."""

from collections.abc import Sequence

from network import Machine, Network
from service import Service

PORT, GRPC_PORT = 8848, 9848


def usual_nginx(network: Network, machine: Machine, nodes: Sequence[Machine]) -> Service:
    def upstream(port: int) -> str:
        return "upstream registry { " + "".join(f"server {node.ip}:{port};" for node in nodes) + " }"

    folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (machine.folder / "nginx.conf").write_text(f"""
        load_module /usr/lib/nginx/modules/ngx_stream_module.so;
        daemon off; user root; pid nginx.pid; events {{}}
        http {{
            {folders}
            access_log off;
            {upstream(PORT)}
            server {{
                listen {PORT};
                location / {{ proxy_pass http://registry; proxy_set_header Host $http_host; proxy_next_upstream error timeout http_503; }}
            }}
        }}
        stream {{ {upstream(GRPC_PORT)} server {{ listen {GRPC_PORT}; proxy_pass registry; }} }}
    """)
    return Service(network, machine, ["nginx", "-e", "stderr", "-p", ".", "-c", "nginx.conf"])
