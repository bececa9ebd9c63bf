"""Lists follow the pods of a real API server, and survive its faults."""

import json
import re
import signal
import subprocess
import time
import urllib.parse
from pathlib import Path

from control_plane import MUSTER, PODS, KubernetesCase, SlowProxy
from testkit import LONG_LEASE, call, kill

A, B, MACHINE, OUTSIDE = "10.244.0.2", "10.244.0.3", "10.244.0.9", "10.244.1.1"


class Watch(KubernetesCase):
    def register(self, ip: str, service: str = "orders") -> None:
        query = urllib.parse.urlencode({"serviceName": service, "ip": ip, "port": 80, "metadata": json.dumps(LONG_LEASE)})
        call(self.address, f"/nacos/v1/ns/instance?{query}", "POST")

    def muster(self, *command: str, node: str | None = None) -> str:
        words = [MUSTER, *command, "--server", node or self.address]
        return subprocess.run(words, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout

    def metric(self, name: str) -> float:
        return float(re.findall(f"^{re.escape(name)} (.*)", call(self.address, "/metrics"), re.MULTILINE)[0])

    def doctor_says(self, text: str) -> None:
        self.until(text, lambda: text if text in (said := self.muster("doctor")) else said)

    def test_lists_follow_readiness_termination_and_reused_addresses(self) -> None:
        first, second, observer = self.start_cluster("on", "on", "observe")

        def expect(*hosts: str) -> None:
            self.until([list(hosts)] * 2, lambda: [self.listed(first), self.listed(second)])

        self.create_pod("a", A)
        self.create_pod("b", B)
        self.create_pod("agent", MACHINE, hostNetwork=True)
        self.set_ready("b")
        for ip in (A, B):
            self.register(ip)
        for ip in (MACHINE, OUTSIDE):
            self.register(ip, "others")
        expect(B)
        self.until([A, B], lambda: self.listed(observer))
        self.assertEqual(self.listed(first, "others"), [MACHINE, OUTSIDE])
        self.assertIn("<status>STARTING</status>", call(first, "/eureka/apps/ORDERS"))
        self.assertIn(A, call(first, "/nacos/prometheus"))
        why = ("instance", "why", "orders", f"{A}:80")
        self.assertIn("clients do not see it: its pod shop/a is not ready", self.muster(*why))
        self.assertIn("would withhold it, because its pod shop/a is not ready", self.muster(*why, node=observer))
        for page in ("service?name=orders", f"why?name=orders&address={A}:80"):
            self.assertIn("pod shop/a is not ready", call(first, f"/nacos/ui/{page}&namespace=public&group=DEFAULT_GROUP"))
        self.doctor_says(f"{A}:80 of public/DEFAULT_GROUP/orders is withheld: pod shop/a is not ready")
        changes = json.loads(call(first, "/nacos/v3/admin/muster/changes"))["changes"]
        self.assertEqual([(it["event"], it["by"]) for it in changes if it["cause"] == "pod"], [("disabled", "shop/a (not ready)")])

        # An operator's edit outlasts the pod's state, also from a script that writes back what it has read.
        [read] = [it for it in json.loads(call(first, "/nacos/v3/admin/muster/instances?serviceName=orders"))["instances"] if it["ip"] == A]
        self.assertEqual((read["healthy"], read["enabled"], read["metadata"]["muster.withheld"]), (False, True, "pod shop/a is not ready"))
        written = {"serviceName": "orders", "ip": A, "port": 80, "enabled": "false", "metadata": json.dumps(read["metadata"])}
        call(first, f"/nacos/v1/ns/instance?{urllib.parse.urlencode(written)}", "PUT")
        edit = f"/nacos/v3/admin/muster/instances?serviceName=orders&addresses={A}:80&enabled="
        self.set_ready("a")
        self.set_ready("b", False)
        self.doctor_says(f"{B}:80 of public/DEFAULT_GROUP/orders stays listed")
        expect(B)
        call(first, f"{edit}true", "PUT")
        expect(A)
        self.set_ready("b")
        expect(A, B)

        # A terminating pod that registers again, and a successor at its address.
        self.delete_pod("a")
        expect(B)
        self.register(A)
        expect(B)
        self.create_pod("c", A)
        self.set_ready("c")
        self.delete_pod("a", 0)
        self.delete_pod("b", 0)
        expect(A)
        self.assertIn("pod shop/b is gone", self.muster("instance", "why", "orders", f"{B}:80"))

        # The last ready pod is evicted, beside a broken one. It serves until it fails its probe.
        self.create_pod("broken", B)
        self.set_ready("broken", False)
        self.delete_pod("c")
        self.doctor_says("no other usable instance: pod shop/c is terminating")
        expect(A)
        self.set_ready("c", False)
        expect(B)

    def test_instances_of_another_kubernetes_with_the_same_pod_network_are_named_and_can_be_left_out(self) -> None:
        def start(*settings: str) -> subprocess.Popen[bytes]:
            node = self.start_node(self.address, "on", [self.address], *settings)
            self.ready()
            for service in ("orders", "billing&namespaceId=test"):
                metadata = urllib.parse.quote(json.dumps(LONG_LEASE))
                call(self.address, f"/nacos/v1/ns/instance?serviceName={service}&ip={A}&port=80&metadata={metadata}", "POST")
            return node

        self.create_pod("a", A)
        node = start()
        self.doctor_says(f"{A}, the address of the pod shop/a, has instances in several namespaces")
        kill(node)
        start('pods.service_namespaces=["public"]')
        self.assertEqual([self.listed(self.address), self.listed(self.address, "billing&namespaceId=test")], [[], [A]])
        self.doctor_says("no problem found")

    def test_a_sick_control_plane_empties_no_list_and_stops_no_node(self) -> None:
        self.create_pod("a", A)
        self.create_pod("b", B)
        self.set_ready("b")
        self.start_cluster("on")
        for ip in (A, B):
            self.register(ip)

        def expect(*hosts: str) -> None:
            def listed() -> list[str]:
                self.assertIn(B, found := self.listed(self.address))
                return found

            self.until(list(hosts), listed)

        expect(B)
        self.allow("list")
        self.doctor_says("status 403: give muster's account the permissions list and watch")
        self.allow("list", "watch")
        self.doctor_says("no problem found")

        # The API server answers watches from its cache while etcd hangs.
        self.etcd.send_signal(signal.SIGSTOP)
        expect(A, B)
        self.doctor_says("none of their instances is withheld")
        self.until(True, lambda: self.metric("muster_pods_watch_age_seconds") >= 45)
        self.etcd.send_signal(signal.SIGCONT)
        expect(B)

        self.server.send_signal(signal.SIGSTOP)
        self.nodes[0].terminate()
        self.nodes[0].wait()
        self.start_cluster("on")
        for ip in (A, B):
            self.register(ip)
        expect(A, B)
        # The new server has none of the earlier history.
        kill(self.server)
        self.doctor_says("refused")
        self.start_api()
        expect(B)
        self.set_ready("a")
        expect(A, B)

        # etcd loses its data under a running API server, whose cache keeps the old pods.
        self.set_ready("a", False)
        expect(B)
        kill(self.etcd)
        self.start_etcd("emptied")
        expect(A, B)

    def test_a_slow_list_lists_no_withheld_pod_and_delays_no_change(self) -> None:
        # These pods are on the last of 11 pages, and a list takes longer than the 45 s after which a silent watch is stale.
        for name, ip in (("x", A), ("y", B), ("z", MACHINE)):
            self.create_pod(name, ip)
        self.set_ready("y")
        self.set_ready("z")
        self.copy_pod("x", 5_000)
        # The server's cache has caught up when it answers.
        self.api("GET", f"{PODS}?limit=1")
        proxy = SlowProxy(self, page_seconds=4.5)
        self.start_cluster("on")
        for ip in (A, B, MACHINE):
            self.register(ip)
        self.assertEqual(self.listed(self.address), [B, MACHINE], self.logs())

        proxy.expires_next_watch = True
        self.until(True, lambda: proxy.pages > 11)
        self.delete_pod("z")
        self.until([B], lambda: self.listed(self.address))
        self.assertLess(proxy.pages, 22)

        def is_listed_again() -> bool:
            self.assertEqual(self.listed(self.address), [B])
            return proxy.pages == 22

        self.until(True, is_listed_again)
        self.doctor_says("no problem found")
        self.assertEqual(self.listed(self.address), [B])

    def test_20000_pods_take_at_most_20_mib_and_irrelevant_updates_change_no_list(self) -> None:
        self.create_pod("a", A)

        def resident_mib() -> float:
            return int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{self.nodes[0].pid}/status").read_text())[0]) / 1024

        # An unoptimised node uses glibc's allocator, which keeps the buffers of the pod list after they are freed. With a fixed
        # threshold, it returns them to the system, as an optimised node does.
        self.environment["MALLOC_MMAP_THRESHOLD_"] = str(128 * 1024)
        # Both measured nodes start from a data folder that was left by a kill.
        self.start_cluster("off")
        kill(self.nodes[0])
        self.start_cluster("off")
        without = resident_mib()
        kill(self.nodes[0])
        self.copy_pod("a", 20_000)
        self.start_cluster("on")
        while self.metric("muster_pods_watched") < 20_001:
            self.assertLess(self.metric("muster_pods_watch_age_seconds"), 600, self.logs())
            time.sleep(1)
        self.until(20, lambda: max(20, resident_mib() - without))
        print(f"20,000 pods take {resident_mib() - without:.1f} MiB")

        def revision() -> int:
            return int(json.loads(call(self.address, "/nacos/v3/admin/muster/service?serviceName=orders"))["revision"])

        self.register(A)
        self.until([], lambda: self.listed(self.address))
        before = revision()
        for number in range(20):
            self.api("PATCH", f"{PODS}/a", {"metadata": {"labels": {"number": str(number)}}})
            revision()
        self.set_ready("a")
        self.until([A], lambda: self.listed(self.address))
        self.assertEqual(revision(), before + 1)
