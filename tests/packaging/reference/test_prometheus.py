"""The scrape job that `muster cluster init` writes."""

import base64
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

import yaml
from case import ReferenceCase

TOOLS = Path(__file__).resolve().parents[3] / "target/tools/bin"


class Prometheus(ReferenceCase):
    def test_the_scrape_job_is_valid_and_its_login_reads_the_metrics_of_each_node(self):
        written = self.deployment.written
        promtool = shutil.which("promtool") or TOOLS / "promtool"
        subprocess.run([promtool, "check", "config", written / "prometheus.yml"], check=True, stdout=subprocess.DEVNULL)

        [job] = yaml.safe_load((written / "prometheus.yml").read_text())["scrape_configs"]
        user, password = job["basic_auth"]["username"], (written / job["basic_auth"]["password_file"]).read_text().strip()
        self.muster("user", "create", user, typed=password)
        login = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}
        tls = ssl.create_default_context(cafile=written / job["tls_config"]["ca_file"])
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))

        def has_metrics(target):
            try:
                with opener.open(urllib.request.Request(f"{job['scheme']}://{target}/metrics", headers=login), timeout=60) as answer:
                    return b"muster_raft_has_leader" in answer.read()
            except OSError as error:
                # A follower learns of the user a moment later.
                return str(error)

        targets = job["static_configs"][0]["targets"]
        self.until([True] * len(self.nodes), lambda: [has_metrics(target) for target in targets])
