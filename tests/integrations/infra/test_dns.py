"""dig, unbound, HAProxy and nginx find instances by their names."""

import subprocess

from rig import Rig
from testkit import call

IPS = ["127.0.0.2", "127.0.0.3"]


class Dns(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.dns, self.web, self.resolver, self.haproxy, self.nginx = range(self.port + 1, self.port + 6)
        self.enforced_node(f"dns.listen=127.0.0.1:{self.dns}", "dns.ttl_seconds=2")
        self.muster("permission", "add", "dns", "*:*:naming/order*", "r")
        for ip in IPS:
            self.website(ip, self.web, ip)
            self.register("orders", ip, self.web)

    def dig(self, port: int, *words: str) -> str:
        return subprocess.check_output(["dig", "-r", "@127.0.0.1", "-p", str(port), *words], text=True)

    def records(self, port: int, *words: str) -> list[str]:
        return sorted(self.dig(port, "+short", *words).splitlines())

    def unbound(self) -> None:
        """Starts a strict resolver that knows no other server."""
        settings = f"""
            server:
                interface: 127.0.0.1@{self.resolver}
                outgoing-interface: 127.0.0.1
                do-ip6: no
                do-not-query-localhost: no
                username: ""
                chroot: ""
                directory: "{self.folder}"
                pidfile: ""
                use-syslog: no
                module-config: iterator
                qname-minimisation-strict: yes
                use-caps-for-id: yes
                local-zone: "." refuse
                local-zone: "muster." transparent
            stub-zone:
                name: "muster."
                stub-addr: 127.0.0.1@{self.dns}
            stub-zone:
                name: "."
                stub-addr: 127.0.0.1@{self.dns}
        """
        self.start("unbound", "unbound", "-d", "-c", self.write("unbound.conf", settings))
        self.until(IPS, lambda: self.records(self.resolver, "orders.muster"))

    def test_dig_and_unbound_get_the_same_answers(self) -> None:
        self.register("order_history", "::1", 80, groupName="SHOP", namespaceId="dev")
        self.register("secret", "127.0.0.4", 80)
        many = [f"127.0.1.{last}" for last in range(100)]
        for ip in many:
            self.register("orders-large", ip, 80)
        self.unbound()
        targets = [f"0 25600 {self.web} addr--{ip.replace('.', '-')}.muster." for ip in IPS]
        for port in (self.dns, self.resolver):
            self.assertEqual(self.records(port, "+tcp", "orders.muster"), IPS)
            self.assertEqual([line.lower() for line in self.records(port, "_orders._tcp.muster", "SRV")], targets)
            self.assertEqual(self.records(port, "addr--127-0-0-2.muster"), IPS[:1])
            self.assertEqual(self.records(port, "order_history.SHOP.dev.muster", "AAAA"), ["::1"])
            self.assertEqual(self.records(port, "orders-large.muster"), sorted(many))
            for name, status in [("secret.muster", "NXDOMAIN"), ("dev.muster", "NOERROR"), ("other.example", "REFUSED")]:
                self.assertIn(f"status: {status}", self.dig(port, name))

    def test_after_a_drain_no_resolver_has_the_instance(self) -> None:
        self.unbound()
        self.assertIn("safe to stop", self.muster("instance", "drain", "orders", f"{IPS[0]}:{self.web}"))
        self.assertEqual(self.records(self.resolver, "orders.muster"), IPS[1:])

    def test_haproxy_and_nginx_follow_the_instances(self) -> None:
        haproxy = f"""
            global
                maxconn 100
            resolvers muster
                nameserver node 127.0.0.1:{self.dns}
                accepted_payload_size 1232
            listen orders
                mode http
                bind 127.0.0.1:{self.haproxy}
                timeout connect 30s
                timeout client 30s
                timeout server 30s
                server-template orders 5 _orders._tcp.muster resolvers muster init-addr none
        """
        folders = "".join(f"{kind}_temp_path {self.folder};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        nginx = f"""
            daemon off; master_process off; pid {self.folder}/nginx.pid; events {{}}
            http {{
                access_log off; {folders}
                resolver 127.0.0.1:{self.dns};
                server {{
                    listen 127.0.0.1:{self.nginx};
                    location / {{ set $service orders.muster; proxy_pass http://$service:{self.web}; }}
                }}
            }}
        """
        self.start("haproxy", "haproxy", "-db", "-f", self.write("haproxy.cfg", haproxy.rstrip() + "\n"))
        self.start("nginx", "nginx", "-e", "stderr", "-c", self.write("nginx.conf", nginx))

        def reached() -> list[set[str]]:
            return [{call(f"127.0.0.1:{port}", "/") for _ in range(20)} for port in (self.haproxy, self.nginx)]

        self.until([set(IPS)] * 2, reached)
        self.website("127.0.0.4", self.web, "127.0.0.4")
        self.register("orders", "127.0.0.4", self.web)
        self.register("orders", IPS[0], self.web, enabled="false")
        self.until([{IPS[1], "127.0.0.4"}] * 2, reached)
