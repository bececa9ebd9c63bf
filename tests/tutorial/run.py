#!/usr/bin/env python3
"""Runs the commands of docs/tutorial.md, and checks that they print what the page shows.

Usage: run.py PROGRAM. The ports of `muster dev` must be free.

Each block `console terminal=N` belongs to one terminal. Terminal 4 runs one command after the other, and each of the others runs one
command until the end. The lines that a block shows must appear in their order. Times, process numbers and `…` match any text.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "testkit"))
from testkit import CONFINED

PAGE = Path(__file__).resolve().parents[2] / "docs/tutorial.md"
WAIT_SECONDS = 60
SHORT_COMMANDS = "4"


class Terminal:
    """A command, and the part of its output that no line of the page has matched yet."""

    def __init__(self, command: str, folder: Path, number: str) -> None:
        self.output = folder / f"terminal-{number}.txt"
        self.read = 0
        with self.output.open("w") as output:
            self.process = subprocess.Popen(
                ["bash", "-c", command], cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
            )

    def expect(self, shown: str) -> re.Match[str]:
        """Waits for a line that looks like `shown`."""
        pattern = r"\s+".join(re.escape(word) for word in shown.split()).replace("…", ".+?")
        pattern = re.sub(r"\d\d:\d\d:\d\d\\\.\d+Z", r"\\S+", pattern)
        pattern = re.sub(r"(?<=process\\s\+)\d+", r"(\\d+)", pattern)
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            has_ended, text = self.process.poll() is not None, self.output.read_text()
            if found := re.compile(rf"^ *{pattern} *\n", re.MULTILINE).search(text, self.read):
                self.read = found.end()
                return found
            if has_ended or time.monotonic() > deadline:
                sys.exit(f"the page shows\n    {shown}\nbut the output is\n{text}")
            time.sleep(0.1)

    def stop(self) -> None:
        """Presses Ctrl-C."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGINT)
            self.process.wait(WAIT_SECONDS)


def follow(folder: Path, terminals: dict[str, Terminal]) -> int:
    """Runs all blocks of the page. Returns the number of commands."""
    # The process numbers of the page, and the real ones.
    processes: dict[str, str] = {}
    commands = 0
    for number, block in re.findall(r"^```console terminal=(\d)\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL):
        for line in filter(str.strip, block.splitlines()):
            if line.startswith("$ "):
                print(line, flush=True)
                command = re.sub(r"(?<=^kill -9 )\d+", lambda shown: processes[shown[0]], line[2:])
                terminals[number] = Terminal(command, folder, number)
                commands += 1
                # `doctor` fails when it finds a problem.
                if number == SHORT_COMMANDS and terminals[number].process.wait(WAIT_SECONDS) != int("doctor" in command):
                    sys.exit(f"unexpected exit code; the output is\n{terminals[number].output.read_text()}")
            elif (found := terminals[number].expect(line)).groups():
                processes[line.split()[-1]] = found[1]
    return commands


def main() -> None:
    program = Path(sys.argv[1]).resolve()
    terminals: dict[str, Terminal] = {}
    with tempfile.TemporaryDirectory() as folder:
        os.environ.update(PATH=f"{program.parent}{os.pathsep}{os.environ['PATH']}", HOME=folder)
        os.environ.update(CONFINED)
        try:
            commands = follow(Path(folder), terminals)
        finally:
            for _, terminal in sorted(terminals.items(), reverse=True):
                terminal.stop()
    if commands == 0:
        sys.exit("the page has no commands")
    print(f"tutorial: {commands} passed, 0 failed")


if __name__ == "__main__":
    main()
