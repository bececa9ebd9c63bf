"""Lets a person work on a standing deployment, from any shell. `on.py` sends the commands."""

import json
import os
import shlex
import signal
import socketserver
import subprocess
from pathlib import Path

from isolation import mount
from reference import Reference
from service import Service
from testkit import WAIT_SECONDS

HELP = """The deployment stands until you press Ctrl-C or run `{on} router poweroff`. Work on it from any shell:

  {on} {machine} {doctor}
  {on} node-3 'cat muster.toml; ls'          each machine has its files in its working folder
  {on} node-3 systemctl restart muster       also start, stop, kill, thaw, reload and status
  {on} node-3 journalctl                     the end of the log

The machines are {machines} and router, which has the firewall (nft). Each has one service, and a node also has journald, which reads its
log. `clients` is logged in, and has the files of `muster cluster init` in `written`."""


class Visit:
    def __init__(self, deployment: Reference, folder: Path) -> None:
        self.deployment, self.folder = deployment, folder
        self.machines = {machine.name: machine for machine in deployment.network.machines}
        self.services = {it.machine.name: it for it in (*deployment.nodes, deployment.nginx, *deployment.names.servers)}
        self.journals = {node.machine.name: node.pipe.reader for node in deployment.nodes}

    def serve(self, machine: str, words: tuple[str, ...]) -> None:
        """`machine` and `words` say how to run `doctor`."""
        self.folder.mkdir(mode=0o700, parents=True)
        for name in ("on", "systemctl", "journalctl"):
            (self.folder / name).symlink_to(Path(__file__).resolve().with_name("on.py"))
        (self.folder / "muster").symlink_to(self.deployment.program)
        # The arguments of this process name the mishap, and `ps` would show them on each machine.
        mount("--bind", "/dev/null", "/proc/1/cmdline")
        visit = self

        class Handler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                name, *command = json.loads(self.rfile.readline())
                if command == ["poweroff"]:
                    self.wfile.write(b'[0, ""]')
                    return self.server.shutdown()
                self.wfile.write(json.dumps(visit.run(name, command)).encode())

        doctor = shlex.join(["muster", "doctor", *words])
        with socketserver.ThreadingUnixStreamServer(str(self.folder / "socket"), Handler) as server:
            print(HELP.format(on=self.folder / "on", machine=machine, doctor=doctor, machines=", ".join(self.machines)), flush=True)
            server.serve_forever()

    def run(self, name: str, command: list[str]) -> tuple[int, str]:
        machine = self.machines.get(name)
        if not machine and name != "router":
            return 1, f"there is no machine {name}\n"
        if command[0] == "journalctl" and machine:
            return 0, "".join(machine.log.read_text(errors="replace").splitlines(keepends=True)[-40:])
        if command[0] == "systemctl" and len(command) > 1:
            service = (self.journals if "journald" in command[-1] else self.services).get(name)
            return control(service, command[1]) if service else (1, f"{name} has no such service\n")
        shell = ["sh", "-c", command[0] if len(command) == 1 else shlex.join(command)]
        environment = self.deployment.environment | {"PATH": f"{self.folder}:{os.environ['PATH']}", "MACHINE": name}
        folder = machine.folder if machine else self.deployment.network.folder
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        ended = subprocess.run(machine.inside(*shell) if machine else shell, cwd=folder, env=environment, text=True, timeout=WAIT_SECONDS, check=False, **options)  # type: ignore[call-overload]
        return ended.returncode, ended.stdout


def control(service: Service, verb: str) -> tuple[int, str]:
    if verb not in ("start", "stop", "restart", "kill", "thaw", "reload", "status"):
        return 1, f"unknown command {verb}\n"
    if service.is_running():
        if verb == "status":
            state = Path(f"/proc/{service.process.pid}/status").read_text().split("State:")[1].splitlines()[0].strip()
            return 0, f"active, process {service.process.pid}, state {state}\n"
        if verb == "kill":
            service.kill()
        elif verb == "thaw":
            service.resume()
        elif verb == "reload":
            service.process.send_signal(signal.SIGHUP)
        elif verb != "start":
            service.signal(signal.SIGTERM)
            service.resume()
            service.process.wait(WAIT_SECONDS)
    if verb in ("start", "restart") and not service.is_running():
        service.start()
    return (3, "inactive\n") if verb == "status" else (0, "")
