"""Stops providers under steady calls with the preStop hook of docs/operations/drains.md. The test does what the kubelet does."""

import os
import re
import subprocess
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from applications import DUBBO, EUREKA, SPRING, Caller, Provider, Stack, compile_sources
from testkit import Case, kill, node_arguments

MUSTER = os.environ["MUSTER"]
MANUAL = Path(__file__).resolve().parents[3] / "docs/operations/drains.md"
NODE_IPS = ["127.0.1.1", "127.0.1.2", "127.0.1.3"]
NODES = [f"{ip}:8848" for ip in NODE_IPS]
# For the calls that are under way when the hook ends.
FINISH_SECONDS = 2


def documented_hook() -> str:
    script = re.search(r"- -c\n +- \|\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    assert script, "the manual has no hook"
    return textwrap.dedent(script[1])


class Hook(Case):
    def test_no_call_fails_with_spring_cloud_alibaba_its_gateway_and_dubbo(self) -> None:
        self.replace_providers(SPRING, DUBBO)

    # In a cluster of its own, because Eureka's clients delay the drains of all services.
    def test_no_call_fails_with_spring_and_eureka(self) -> None:
        self.replace_providers(EUREKA)

    def stop_after_hook(self, pod: Provider) -> None:
        begun = time.monotonic()
        script = documented_hook().replace(":8080", f":{pod.port}")
        variables = self.environment | {"POD_IP": pod.ip, "NACOS_USERNAME": "", "NACOS_PASSWORD": ""}
        hook = subprocess.run(["sh", "-c", script], env=variables, capture_output=True, text=True, check=False)
        self.assertEqual(hook.returncode, 0, hook.stdout + hook.stderr)
        print(f"the hook of {pod.name} has taken {time.monotonic() - begun:.1f} s", flush=True)
        time.sleep(FINISH_SECONDS)
        # The hardest case: the process neither deregisters nor warns its callers.
        kill(pod.process)

    def replace_providers(self, *stacks: Stack) -> None:
        nodes = [self.start(ip, MUSTER, *node_arguments(f"{ip}:8848", ip, members=NODES)) for ip in NODE_IPS]
        self.ready(*NODES)
        # As a Service of Kubernetes does, the name leads to a node that runs.
        (self.folder / ".curlrc").write_text(f"resolve = muster:8848:{','.join(NODE_IPS)}\n")
        pods: dict[str, list[Provider]] = {}
        callers: list[tuple[Caller, list[Provider]]] = []
        for stack in stacks:
            compile_sources(self, stack)
            pods[stack.service] = [Provider(self, stack, NODES, name) for name in ("restarted", "deleted", "new")]
            for pod in pods[stack.service]:
                pod.end_warm_up()
            for pod in pods[stack.service][:2]:
                pod.start()
            callers += [(Caller(self, stack, NODES, name), pods[stack.service]) for name in stack.callers]
        restarted, deleted, new = zip(*pods.values(), strict=True)
        for caller, providers in callers:
            caller.wait_until_it_calls(providers[:2])
            caller.calling.start()

        with ThreadPoolExecutor() as threads:
            # A liveness probe has failed. The next process has the same address.
            list(threads.map(self.stop_after_hook, restarted))
            for pod in restarted + new:
                pod.start()
            for pod in restarted + new:
                pod.wait_until_registered(NODES[2])
            # A deployment, during which the node that answers the hooks fails.
            stopping = threads.map(self.stop_after_hook, deleted)
            time.sleep(1)
            kill(nodes[0])
            list(stopping)

        for caller, providers in callers:
            caller.wait_until_it_calls([providers[0], providers[2]])
        time.sleep(5)
        for caller, _ in callers:
            caller.stop_calling("with the hook")
        for caller, _ in callers:
            self.assertEqual(caller.answers["failed"], 0, f"{caller.name}: {caller.answers}")
