"""A Dubbo consumer that calls its provider while both change sides. It finds it by the mapping that Dubbo keeps as a configuration."""

import os
import subprocess
import threading
import time
from contextlib import ExitStack
from pathlib import Path

from nginx import Nginx
from programs import CACHE, PASSWORD, USER
from sides import Front, Registries, servers
from testkit import eventually

# Dubbo refuses to register a loopback address, but takes a name for one.
HOST = "provider.test"


class Application:
    """The program of ../dubbo."""

    def __init__(self, role: str, number: int, server: str, parent: Path, stack: ExitStack) -> None:
        folder = parent / f"dubbo-{role}-{number}"
        folder.mkdir()
        (folder / "hosts").write_text(f"127.0.0.1 localhost {HOST} {os.uname().nodename}\n")
        properties = ["user.home=.", "jdk.net.hosts.file=hosts", f"project.name={role}", "dubbo.application.register-mode=instance"]
        properties += ["dubbo.application.logger=jdk", "java.util.logging.SimpleFormatter.format=%1$tT.%1$tL %5$s%n"]
        command = ["java", *servers.JAVA_OPTIONS, *(f"-D{it}" for it in properties), "-cp"]
        command += [f"{CACHE}/dubbo/3.3/classes:{CACHE}/dubbo/3.3/lib/*", "App", role, role, "1"]
        settings = {"DUBBO_REGISTRY": f"nacos://{server}", "DUBBO_IP_TO_BIND": HOST, "DUBBO_IP_TO_REGISTRY": HOST}
        settings |= {"COMPAT_USER": USER, "COMPAT_PASSWORD": PASSWORD}
        with (folder / "output.log").open("w") as log:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = stack.enter_context(subprocess.Popen(command, cwd=folder, env=os.environ | settings, text=True, **pipes))
        stack.callback(self.process.kill)
        assert self.next("ready "), f"the {role} has ended; see {folder}"

    def next(self, *starts: str) -> str:
        return next((line for line in self.process.stdout if line.startswith(starts)), "")

    def call(self) -> str:
        print(1, file=self.process.stdin, flush=True)
        return self.next("said ", "failed ")

    def stop(self) -> None:
        self.process.stdin.close()
        self.process.wait(60)


def play(sides: Registries, front: Front | Nginx) -> str:
    servers.install("dubbo")
    nacos, muster = sides.nacos, sides.muster
    answers: list[str] = []
    with ExitStack() as stack:
        old, consumer = (Application(role, 1, front.address, sides.folder, stack) for role in ("provider", "consumer"))
        eventually("the consumer reaches the provider", lambda: consumer.call().startswith("said"))
        ends = threading.Event()

        def call() -> None:
            while not ends.wait(0.05):
                answers.append(consumer.call() + time.strftime("at %T"))

        calling = threading.Thread(target=call)
        calling.start()
        stack.callback(calling.join)
        stack.callback(ends.set)
        front.lead_to(muster.port)
        sides.migrate("move", "--app", "provider")
        # A deployment at muster, which the consumer sees at Nacos.
        Application("provider", 2, front.address, sides.folder, stack)
        eventually("Nacos lists both providers", lambda: len(nacos.listed("provider")) == 2)
        # Dubbo waits before it uses a new list.
        time.sleep(6)
        old.stop()
        sides.migrate("move", "--app", "consumer")
        front.lead_to(nacos.port)
        for name in ("provider", "consumer"):
            sides.migrate("back", "--app", name)
        before = len(answers)
        eventually("the calls go on", lambda: len(answers) > before + 100)
        # Before the providers are killed.
        ends.set()
        calling.join()
    failed = [answer for answer in answers if not answer.startswith("said")]
    assert not failed, (len(failed), failed[:3])
    eventually("no copy is left", lambda: not nacos.listed("provider") and not muster.listed("provider"))
    return f"{len(answers)} calls, none failed"
