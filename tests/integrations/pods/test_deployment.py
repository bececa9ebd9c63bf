"""Replaces all providers of applications under steady calls, with the recipe of docs/guide/kubernetes.md.

The test does what the kubelet and a Deployment do. One node follows the pods and the other does not, and each has its own callers.
"""

import time
from concurrent.futures import ThreadPoolExecutor

from applications import DUBBO, EUREKA, SPRING, Caller, Provider, Stack, compile_sources
from control_plane import KubernetesCase

REPLICAS = 2


class Deployment(KubernetesCase):
    def test_no_call_fails_while_the_pods_of_each_kind_of_application_are_replaced(self) -> None:
        self.on, self.off = self.start_cluster("on", "off")
        stacks = [SPRING, EUREKA, DUBBO]
        for stack in stacks:
            compile_sources(self, stack)
        with ThreadPoolExecutor() as threads:
            list(threads.map(self.replace_all, stacks))

    def start_pods(self, stack: Stack, version: int, warm_up_seconds: int) -> list[Provider]:
        pods = [Provider(self, stack, [self.on], f"v{version}-{number}") for number in range(REPLICAS)]
        for pod in pods:
            self.create_pod(pod.name, pod.ip)
            pod.start()
        for pod in pods:
            pod.wait_until_registered(self.off)
        time.sleep(warm_up_seconds)
        for pod in pods:
            pod.end_warm_up()
            self.set_ready(pod.name)
        return pods

    def delete_pods(self, pods: list[Provider], sleep_seconds: int) -> None:
        for pod in pods:
            self.delete_pod(pod.name, sleep_seconds + 30)
        time.sleep(sleep_seconds)
        for pod in pods:
            pod.process.terminate()
        for pod in pods:
            pod.process.wait(120)
            self.delete_pod(pod.name, 0)

    def replace_all(self, stack: Stack) -> None:
        old = self.start_pods(stack, 1, warm_up_seconds=0)
        following = [Caller(self, stack, [self.on], name) for name in stack.callers]
        unaware = [Caller(self, stack, [self.off], name) for name in stack.callers]
        for caller in following + unaware:
            caller.wait_until_it_calls(old)
            caller.calling.start()

        # Longer than the callers keep a list. Otherwise those without the pods can miss the cold providers by chance.
        new = self.start_pods(stack, 2, warm_up_seconds=stack.recipe_seconds)
        time.sleep(stack.recipe_seconds)
        self.delete_pods(old, stack.recipe_seconds)
        time.sleep(5)

        for callers, mode in ((following, "on"), (unaware, "off")):
            for caller in callers:
                caller.stop_calling(f"pods.mode {mode}")
        for caller in following:
            self.assertEqual(set(+caller.answers), {pod.name for pod in old + new}, f"{caller.name}: {caller.answers}")
        for caller in unaware:
            self.assertGreater(caller.answers["failed"], 0, caller.name)
