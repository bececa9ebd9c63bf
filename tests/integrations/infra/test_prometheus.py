"""Prometheus finds and scrapes instances."""

import json

from rig import PASSWORD, Rig
from testkit import call


class Prometheus(Rig):
    def test_prometheus_scrapes_what_its_user_may_read_whatever_the_metadata_say(self) -> None:
        prometheus, web, other = range(self.port + 1, self.port + 4)
        self.enforced_node()
        self.muster("user", "create", "prometheus")
        self.muster("role", "add", "scraper", "prometheus")
        self.muster("permission", "add", "scraper", "*:*:naming/orders", "r")
        self.website("127.0.0.1", web, "orders_total 1\n")
        elsewhere = f"127.0.0.1:{other}"
        metadata = {"__address__": elsewhere, "..address--": elsewhere, "__metrics_path__": "/x", "1st": "a", "app.kubernetes.io/name": "b"}
        self.register("orders", "127.0.0.1", web, metadata, namespaceId="dev")
        self.register("orders", "localhost/x", other)
        self.register("secret", "127.0.0.1", other)
        job = {
            "job_name": "services",
            "scrape_interval": "1s",
            "http_sd_configs": [
                {
                    "url": f"http://127.0.0.1:{self.port}/nacos/prometheus",
                    "basic_auth": {"username": "prometheus", "password": PASSWORD},
                    "refresh_interval": "1s",
                }
            ],
            "relabel_configs": [{"action": "labelmap", "regex": "__meta_muster_(service|namespace|healthy)"}],
        }
        settings = self.write("prometheus.yml", json.dumps({"scrape_configs": [job]}))
        flags = [f"--config.file={settings}", f"--web.listen-address=127.0.0.1:{prometheus}", f"--storage.tsdb.path={self.folder}/tsdb"]
        self.start("prometheus", "prometheus", *flags)

        def targets() -> list[list[str]]:
            active = json.loads(call(f"127.0.0.1:{prometheus}", "/api/v1/targets"))["data"]["activeTargets"]
            names = ["service", "namespace", "healthy", "_1st", "app_kubernetes_io_name"]
            return [[target["scrapeUrl"], target["health"], *map(target["labels"].get, names)] for target in active]

        self.until([[f"http://127.0.0.1:{web}/metrics", "up", "orders", "dev", "true", "a", "b"]], targets)
