#!/usr/bin/env python3
"""Runs the programs of "Read and watch a configuration" in docs/reference/client-examples.md with the real clients, and checks what they print.

Usage: .ci/isolate tests/interfaces/tutorial/clients.py PROGRAM [Examples.test_LANGUAGE ...]

`tests/compat/install.sh java2 go2 python-3 node` installs the clients. The examples need the ports of `muster dev`, and Python's client
needs an address other than loopback. The network namespace of `.ci/isolate` has both.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
from testkit import WAIT_SECONDS, Case

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/reference/client-examples.md"
CLIENTS = ROOT / "tests/compat/.cache"
TASK = "Read and watch a configuration"
NODES = ("127.0.0.1:8848", "127.0.0.1:8858", "127.0.0.1:8868")


def blocks(heading: str, language: str) -> list[str]:
    """Returns the code blocks in a language between a heading of the page and the next heading."""
    section = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    found = re.findall(rf"^```{language}\n(.*?)^```", section[1], re.MULTILINE | re.DOTALL) if section else []
    if not found:
        raise LookupError(f"{PAGE} has no {language} block under the heading {heading!r}")
    return found


class Examples(Case):  # type: ignore[misc, unused-ignore]  # mypy finds testkit only with MYPYPATH.
    """Each test has a new cluster, so its example is the only listener."""

    program: Path

    def save(self, heading: str, language: str, name: str) -> Path:
        """Writes the example under a heading into a file."""
        (source,) = blocks(heading, language)
        file = self.folder / name
        file.write_text(source)
        return file

    def muster(self, *arguments: str) -> str:
        """Runs a command that must succeed, and returns its standard output."""
        command = [str(self.program), *arguments]
        result = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
        self.assertEqual(result.returncode, 0, f"{shlex.join(command)}\n{result.stdout}{result.stderr}{self.logs()}")
        return result.stdout

    def enter(self, block: str) -> None:
        """Runs the command of a console block, and checks that it prints the other lines of the block."""
        command, *shown = block.splitlines()
        printed = self.muster(*shlex.split(command.removeprefix("$ muster "))).splitlines()
        for line in shown:
            self.assertIn(line, printed)

    def follow_page(self, *command: object) -> None:
        """Publishes the configuration, starts the example with `command`, and changes the configuration."""
        publish, change = blocks(TASK, "console")
        read, changed = blocks(TASK, "text")[0].splitlines()
        dev = self.start("dev", self.program, "dev", start_new_session=True)
        # After SIGTERM, `muster dev` waits for its nodes, so the ports are free for the next test. Cleanups run in reverse order.
        self.addCleanup(dev.wait, WAIT_SECONDS)
        self.addCleanup(dev.terminate)
        self.ready(*NODES)
        self.enter(publish)

        self.start("example", *command)
        output = self.folder / "example.log"
        self.until(True, lambda: read in output.read_text().splitlines())
        # An example prints its first line before it listens, and `--wait` counts only the clients that listen.
        self.until(False, lambda: "no client listens" in self.muster("config", "status", "hello.yaml"))
        self.enter(change)
        self.until(True, lambda: changed in output.read_text().splitlines())

    def test_java(self) -> None:
        source = self.save("Configurations in Java", "java", "ReadConfig.java")
        # Java ignores HOME. The client keeps its logs and copies of the configurations in user.home.
        self.follow_page("java", f"-Duser.home={self.folder}", "-cp", CLIENTS / "java2/3/lib/*", source)

    def test_go(self) -> None:
        source = self.save("Configurations in Go", "go", "main.go")
        for pins in ("go.mod", "go.sum"):
            shutil.copy(ROOT / "tests/compat/go2" / pins, self.folder)
        offline = {"GOPATH": str(CLIENTS / "go"), "GOPROXY": "off", "GOTOOLCHAIN": "local"}
        subprocess.run(["go", "build", "-mod=readonly", "-o", "example", source], cwd=self.folder, env=os.environ | offline, check=True)
        self.follow_page(self.folder / "example")

    def test_python(self) -> None:
        source = self.save("Configurations in Python", "python", "example.py")
        self.follow_page(CLIENTS / "python-3/bin/python", "-u", source)

    def test_node(self) -> None:
        source = self.save("Configurations in Node", "js", "example.js")
        self.environment["NODE_PATH"] = str(CLIENTS / "node/node_modules")
        self.follow_page("node", source)


if __name__ == "__main__":
    Examples.program = Path(sys.argv.pop(1)).resolve()
    unittest.main(verbosity=2)
