"""The JVMs with the real clients. Each reads one command from each line, and then prints `done` or `refused REASON`. It also prints:

    call MS APP KIND [ERROR]          a call that began at this time has ended
    list MS APP SERVICE [NUMBER...]   the healthy instances have changed. Each is named by its version, if it has one, or else by its port
    config MS APP CONFIG [NUMBER]     a listener has got this content, or none
    health MS APP server UP           `getServerStatus()` has changed: 1 for UP, and 0 for DOWN
"""

import os
import queue
import socket
import subprocess
import threading
import time
from pathlib import Path

from clusters import CACHE, JAVA_OPTIONS, NACOS_VERSION, host_name
from network import Machine, Network
from recording import Call, Recording, View
from sides import COMPAT
from testkit import kill

HERE = Path(__file__).resolve().parent
LIBRARIES = {"1.4.8": CACHE / "java/lib", "2.4.3": CACHE / "java2/2.4.3/lib", "dubbo": CACHE / "dubbo/3.3/lib"}
CLASSES = CACHE / "bad-days-classes"
ANSWERS_WITHIN_S = 300
ATTEMPTS = 10


def build() -> None:
    subprocess.run([COMPAT / "install.sh", "java", "java2", "dubbo"], check=True)
    sources = [HERE / "App.java", HERE / "DubboApp.java", COMPAT / "dubbo/src/Greeting.java"]
    options = [f"-J{option}" for option in JAVA_OPTIONS[:2]]
    subprocess.run(["javac", *options, "-proc:none", "-cp", f"{LIBRARIES['dubbo']}/*", "-d", CLASSES, *sources], check=True)


class Jvm:
    def __init__(self, network: Network, machine: Machine, library: str) -> None:
        self.machine, self.recording = machine, Recording()
        self.answers: queue.Queue[str] = queue.Queue()
        home = machine.folder / library
        home.mkdir(exist_ok=True)
        # The applications ask no name server, so that a fault of DNS shows only what it does to the registry.
        others = "".join(f"{other.ip} {host_name(other)}\n" for other in network.machines)
        (home / "hosts").write_text(f"127.0.0.1 localhost\n{machine.ip} {socket.gethostname()}\n{others}")
        properties = [f"user.home={home}", "jdk.net.hosts.file=hosts", f"com.alibaba.nacos.client.naming.local.ip={machine.ip}"]
        # A lookup in that file fails in an interrupted thread, as when a client is closed, and the JVM repeats the failure for 10 s.
        # So it keeps its first answers.
        properties.append("sun.net.inetaddr.ttl=-1")
        if library == "dubbo":
            # Each port of a provider is then an instance.
            properties += ["dubbo.application.register-mode=interface", "dubbo.application.service-discovery.migration=FORCE_INTERFACE"]
        # After `install.sh nacos-2.2.4`, the clients have Logback, and write their usual logs to `logs/nacos` in their home.
        logback = [] if library == "dubbo" else sorted((CACHE / f"nacos-{NACOS_VERSION}/lib").glob("logback-c*.jar"))
        classes = ":".join(map(str, [CLASSES, *logback, LIBRARIES[library] / "*"]))
        command = ["java", *JAVA_OPTIONS, "-Xmx256m", *(f"-D{it}" for it in properties), "-cp", classes, "DubboApp" if library == "dubbo" else "App"]
        with (home / "output.log").open("a") as log:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen(machine.inside(*command), cwd=home, env={"PATH": os.environ["PATH"]}, text=True, **pipes)
        network.stack.callback(kill, self.process)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout:
            match line.split():
                case ["done" | "refused", *_]:
                    self.answers.put(line.strip())
                case ["call", at_ms, app, kind, *error]:
                    self.recording.calls.append(Call(int(at_ms) / 1000, app, kind, " ".join(error)[:300]))
                case ["list" | "config" | "health" as kind, at_ms, app, subject, *numbers]:
                    self.recording.views.append(View(int(at_ms) / 1000, app, kind, subject, [int(number) for number in numbers]))
        self.answers.put("the JVM has ended")

    def tell(self, *words: object) -> None:
        """Repeats a refused command, because a new client in a cold JVM may not be connected yet. No command does harm if it is repeated."""
        for _ in range(ATTEMPTS):
            print(*words, file=self.process.stdin, flush=True)
            answer = self.answers.get(timeout=ANSWERS_WITHIN_S)
            if not answer.startswith("refused"):
                break
            time.sleep(1)
        assert answer == "done", f"{self.machine.folder}: {words}: {answer}"
