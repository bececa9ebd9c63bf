"""Applications with real clients, and the judge of the lists that they get.

A program is started as `PROGRAM APPLICATION SERVER`. It reads commands, one on each line, and prints `done` after each:

    register SERVICE PORT...    deregister SERVICE PORT
    look SERVICE                looks the service up five times a second
    watch SERVICE               reports each push
    listen ID                   prints `value ID CONTENT` for each change of a configuration (only Java)
    publish ID CONTENT          prints `value published true` or `value published false` (only Java)

It prints `list SERVICE PORT...` with the healthy instances of each result, or `error TEXT`.
"""

import contextlib
import os
import subprocess
import threading
from collections import Counter, defaultdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from sides import COMPAT, servers
from testkit import eventually

CACHE = COMPAT / ".cache"
HERE = Path(__file__).resolve().parent
USER, PASSWORD = "app", "app-password"


def build(kinds: list[str], folder: Path) -> dict[str, list[Any]]:
    """Installs the clients, and returns the command for each."""
    names = {"java1": "java", "java2": "java2", "java3": "java2", "go": "go2", "python": "python-3"}
    for kind in kinds:
        servers.install(names[kind])
    subprocess.run(["javac", "-proc:none", "-cp", CACHE / "java/lib/*", "-d", folder, HERE / "App.java"], check=True)
    if "go" in kinds:
        settings = {"GOPATH": str(CACHE / "go"), "GOFLAGS": "-mod=readonly -modcacherw", "GOTOOLCHAIN": "local"}
        subprocess.run(["go", "build", "-o", folder / "go-app", "./migration"], cwd=COMPAT / "go2", env=os.environ | settings, check=True)
    java = ["java", *servers.JAVA_OPTIONS, "-Duser.home=.", "-Dcom.alibaba.nacos.client.naming.local.ip=127.0.0.1", "-cp"]
    commands = {
        "java1": [*java, f"{folder}:{CACHE}/java/lib/*", "App"],
        "java2": [*java, f"{folder}:{CACHE}/java2/2.4.3/lib/*", "App"],
        "java3": [*java, f"{folder}:{CACHE}/java2/3/lib/*", "App"],
        "go": [folder / "go-app"],
        "python": [CACHE / "python-3/bin/python", HERE / "app.py"],
    }
    return {kind: commands[kind] for kind in kinds}


class Judge:
    """Compares each list with the instances that must be in it, and with those that must not."""

    def __init__(self) -> None:
        self.needed: dict[str, set[int]] = defaultdict(set)
        self.forbidden: dict[str, set[int]] = defaultdict(set)
        self.latest: dict[tuple[str, str], set[int]] = {}
        self.excused: set[str] = set()
        self.faults: Counter[str] = Counter()
        self.first_at: dict[str, str] = {}
        self.lists = 0

    def heard(self, program: str, words: list[str]) -> None:
        if program in self.excused:
            return
        if words[0] == "error":
            self.note(f"{program} has failed: {' '.join(words[1:])}")
            return
        service, ports = words[1], set(map(int, words[2:]))
        self.latest[program, service] = ports
        self.lists += 1
        for what, wrong in (("lacks", self.needed[service] - ports), ("has", self.forbidden[service] & ports)):
            if wrong:
                self.note(f"{program} {what} {sorted(wrong)} of {service}")

    def note(self, fault: str) -> None:
        if fault not in self.faults:
            self.first_at[fault] = datetime.now(UTC).time().isoformat("milliseconds") + "Z"
        self.faults[fault] += 1

    def all_agree(self, service: str, port: int, is_listed: bool) -> bool:
        lists = [ports for (program, name), ports in list(self.latest.items()) if name == service and program not in self.excused]
        return bool(lists) and all((port in ports) == is_listed for ports in lists)

    def need(self, service: str, port: int) -> None:
        eventually(f"all list {port} of {service}", lambda: self.all_agree(service, port, True))
        self.needed[service] = self.needed[service] | {port}

    def release(self, service: str, port: int) -> None:
        self.needed[service] = self.needed[service] - {port}

    def forbid(self, service: str, port: int) -> None:
        eventually(f"nobody lists {port} of {service}", lambda: self.all_agree(service, port, False), 35)
        self.forbidden[service] = self.forbidden[service] | {port}

    def check(self) -> str:
        assert not self.faults, self.faults.most_common(10)
        return f"{self.lists} lists so far, none failed or incomplete"


class Program:
    def __init__(self, name: str, command: list[Any], server: str, judge: Judge, has_logins: bool, folder: Path) -> None:
        self.name, self.judge, self.done = name, judge, threading.Semaphore(0)
        self.values: dict[str, str] = {}
        folder.mkdir()
        login = {"COMPAT_USER": USER, "COMPAT_PASSWORD": PASSWORD} if has_logins else {}
        with (folder / "output.log").open("w") as log:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen([*command, name, server], cwd=folder, env=os.environ | login, text=True, **pipes)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for words in map(str.split, self.process.stdout):
            if words == ["done"]:
                self.done.release()
            elif words[:1] == ["value"]:
                self.values[words[1]] = " ".join(words[2:])
            elif words[:1] in (["list"], ["error"]):
                self.judge.heard(self.name, words)

    def tell(self, *words: Any) -> None:
        print(*words, file=self.process.stdin, flush=True)
        assert self.done.acquire(timeout=60), f"{self.name} has not done {words}"

    def kill(self) -> None:
        self.judge.excused.add(self.name)
        self.process.kill()
        self.process.wait()
        with contextlib.suppress(OSError):
            self.process.stdin.close()
