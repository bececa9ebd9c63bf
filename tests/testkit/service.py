"""A program on a machine, which a test can stop, kill, pause and start again."""

import os
import signal
import subprocess
from collections.abc import Sequence

from network import Machine, Network, Process
from testkit import WAIT_SECONDS, kill


class Service:
    process: Process

    def __init__(self, network: Network, machine: Machine, command: Sequence[object], **pipes: int) -> None:
        """`pipes` are file descriptors for `stdin`, `stdout` and `stderr`. By default, the output goes to the machine's log."""
        self.network, self.machine, self.command, self.pipes = network, machine, list(command), pipes

    def start(self) -> None:
        """Starts the program, and does not wait for it."""
        assert not self.is_running(), f"{self.machine.name} runs already"
        self.process = self.network.launch(self.machine, self.command, **self.pipes)

    def is_running(self) -> bool:
        return hasattr(self, "process") and self.process.poll() is None

    def stop(self) -> None:
        """Sends SIGTERM, and waits until the program has ended well."""
        self.signal(signal.SIGTERM)
        if status := self.process.wait(WAIT_SECONDS):
            raise subprocess.CalledProcessError(status, self.process.args)

    def kill(self) -> None:
        """Ends the program with `kill -9`. Its machine then refuses connections. For a dead machine, cut it off first."""
        assert self.is_running(), f"{self.machine.name} has ended by itself"
        kill(self.process)

    def pause(self) -> None:
        """Freezes the program. Its machine still accepts connections and datagrams."""
        self.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WNOWAIT)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def signal(self, number: int) -> None:
        """Sends a signal to the program and its children, such as the workers of nginx."""
        assert self.is_running(), f"{self.machine.name} has ended by itself"
        os.killpg(self.process.pid, number)

    def log(self) -> str:
        return self.machine.log.read_text(errors="replace")
