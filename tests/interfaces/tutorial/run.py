#!/usr/bin/env python3
"""Runs the commands of pages, and checks that they print what the page shows.

Usage: run.py PROGRAM [PAGE...]. The default is docs/guide/tutorial.md. The ports of `muster dev` must be free.

Each block `console terminal=N` belongs to one terminal. Terminal 4 runs one command after the other, and each of the others runs one
command until the end. A command with `&` keeps printing into its terminal. The lines that a block shows must appear in their order.
Times, process numbers and `…` match any text.

The pages share one cluster. If they do not start `muster dev`, this program does. `kill -9 LEADER_PID` also waits for a new leader.
"""

import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
from testkit import CONFINED

ROOT = Path(__file__).resolve().parents[3]
WAIT_SECONDS = 60
SHORT_COMMANDS = "4"


class Job:
    """A command, and the part of its output that no line of the page has matched yet."""

    def __init__(self, command: str, folder: Path) -> None:
        self.read = 0
        with tempfile.NamedTemporaryFile(dir=folder, delete=False) as output:
            self.output = Path(output.name)
            self.process = subprocess.Popen(
                ["bash", "-c", command], cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
            )

    def stop(self) -> None:
        """Presses Ctrl-C."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGINT)
            self.process.wait(WAIT_SECONDS)


def expect(jobs: list[Job], shown: str) -> re.Match[str]:
    """Waits until one of the jobs prints a line that looks like `shown`."""
    pattern = r"\s+".join(re.escape(word) for word in shown.split()).replace("…", ".+?")
    pattern = re.sub(r"\d\d:\d\d:\d\d\\\.\d+Z", r"\\S+", pattern)
    pattern = re.sub(r"(?<=process\\s\+)\d+", r"(\\d+)", pattern)
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        have_ended = all(job.process.poll() is not None for job in jobs)
        for job in jobs:
            if found := re.compile(rf"^ *{pattern} *\n", re.MULTILINE).search(job.output.read_text(), job.read):
                job.read = found.end()
                return found
        if have_ended or time.monotonic() > deadline:
            sys.exit(f"the page shows\n    {shown}\nbut the output is\n" + "".join(job.output.read_text() for job in jobs))
        time.sleep(0.1)


def kill_leader(dev: Job) -> None:
    """Kills the leader that `muster dev` has named last, and waits until it names another one."""
    text = dev.output.read_text()
    leader = re.findall(r"node (\d) is the leader", text)[-1]
    os.kill(int(re.findall(rf"node {leader} .* process (\d+)", text)[0]), signal.SIGKILL)
    dev.read = len(text)
    while f"node {leader} " in expect([dev], "… is the leader")[0]:
        pass


def follow(text: str, folder: Path, terminals: dict[str, list[Job]]) -> int:
    """Runs all blocks of a page. Returns the number of commands."""
    if "1" not in terminals and "$ muster dev\n" not in text:
        terminals["1"] = [Job("muster dev", folder)]
        expect(terminals["1"], "node 3 … process 3")
    # The process numbers of the page, and the real ones.
    processes: dict[str, str] = {}
    commands = 0
    for number, block in re.findall(r"^```console terminal=(\d)\n(.*?)^```", text, re.MULTILINE | re.DOTALL):
        for line in filter(str.strip, block.splitlines()):
            if not line.startswith("$ "):
                if (found := expect(terminals[number], line)).groups():
                    processes[line.split()[-1]] = found[1]
                continue
            print(line, flush=True)
            commands += 1
            if line == "$ kill -9 LEADER_PID":
                kill_leader(terminals["1"][0])
                continue
            command = re.sub(r"(?<=^kill -9 )\d+", lambda shown: processes[shown[0]], line[2:])
            if number == SHORT_COMMANDS and command.startswith("muster config "):
                # Only on a terminal does a write show values.
                command = shlex.join(["script", "--quiet", "--return", "--command", f"{command} < /dev/null", "/dev/null"])
            job = Job(command.removesuffix("&"), folder)
            terminals[number] = [job, *(earlier for earlier in terminals.get(number, []) if earlier.process.poll() is None)]
            is_short = number == SHORT_COMMANDS and not command.endswith("&")
            # `doctor` fails when it finds a problem.
            if is_short and job.process.wait(WAIT_SECONDS) != int("doctor" in command):
                sys.exit(f"unexpected exit code; the output is\n{job.output.read_text()}")
    return commands


def main() -> None:
    # A job in the background of a script ignores Ctrl-C, and the commands would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    program = Path(sys.argv[1]).resolve()
    pages = sys.argv[2:] or ["docs/guide/tutorial.md"]
    terminals: dict[str, list[Job]] = {}
    with tempfile.TemporaryDirectory() as folder:
        os.environ.update(PATH=f"{program.parent}{os.pathsep}{os.environ['PATH']}", HOME=folder)
        os.environ.update(CONFINED)
        Path(folder, "examples").symlink_to(ROOT / "examples")
        try:
            commands = [follow((ROOT / page).read_text(), Path(folder), terminals) for page in pages]
        finally:
            for _, jobs in sorted(terminals.items(), reverse=True):
                for job in jobs:
                    job.stop()
    if 0 in commands:
        sys.exit("a page has no commands")
    print(f"tutorial: {sum(commands)} passed, 0 failed")


if __name__ == "__main__":
    main()
