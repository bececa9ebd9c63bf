"""Uses the program in the archive of another system. run.sh sets SYSTEM, ARCHIVE and WINEPREFIX. Everything runs on loopback."""

import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from testkit import CONFINED, WAIT_SECONDS, Case, call, kill, node_arguments

ROOT = Path(__file__).resolve().parents[3]
IS_WINDOWS = os.environ["SYSTEM"] == "windows"
# An emulated program is slow.
PATIENT = ["--set=raft.heartbeat_ms=250", "--set=raft.election_min_ms=1250", "--set=raft.election_max_ms=2500"]
PROGRAM = []


def setUpModule():
    folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    shutil.unpack_archive(os.environ["ARCHIVE"], folder)
    if IS_WINDOWS:
        os.environ["WINEDEBUG"] = "-all,err+module"
        subprocess.run(["wineboot", "--init"], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        unittest.addModuleCleanup(subprocess.run, ["wineserver", "--kill"], check=False)
        library = Path(os.environ["WINEPREFIX"], "drive_c/windows/system32/bcryptprimitives.dll")
        if not library.exists():
            source = ROOT / "tests/packaging/systems/bcryptprimitives.c"
            subprocess.run(["x86_64-w64-mingw32-gcc", "-Wall", "-Werror", "-shared", "-o", library, source], check=True)
        PROGRAM.extend(["wine", *folder.glob("*/muster.exe")])
    else:
        PROGRAM.extend(["qemu-aarch64", "-L", "/usr/aarch64-linux-gnu", *folder.glob("*/muster")])


class System(Case):
    def setUp(self):
        super().setUp()
        self.addresses = [f"127.0.0.1:{self.port + offset}" for offset in (0, 10, 20)]
        self.environment = os.environ | CONFINED | {"HOME": str(self.folder), "MUSTER_SERVER": self.address}

    def start_muster(self, name, *words, before=()):
        return self.start(name, *before, *PROGRAM, *words, start_new_session=True)

    def run_command(self, *words, text=""):
        options = {"cwd": self.folder, "env": self.environment, "timeout": WAIT_SECONDS, "encoding": "utf-8"}
        return subprocess.run([*PROGRAM, *words], input=text, capture_output=True, check=False, **options)

    def muster(self, *words, text=""):
        done = self.run_command(*words, text=text)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr + self.logs())
        return done.stdout

    def node(self, *flags, before=()):
        node = self.start_muster("node", *node_arguments(self.address, "my dätä"), *flags, before=before)
        self.ready()
        return node

    def cluster(self, *flags):
        (self.folder / "key").write_text(self.muster("key", "new"))
        flags = ["--cluster-key", "key", *PATIENT, *flags]
        nodes = [
            self.start_muster(f"node-{number}", *node_arguments(address, f"data/{number}", members=self.addresses), *flags)
            for number, address in enumerate(self.addresses, 1)
        ]
        self.ready(*self.addresses)
        return nodes

    def use_real_clients(self):
        """Node's client uses HTTP and UDP, and Java's uses gRPC."""
        options = ["--only", "steps,config", "--listen", "127.0.0.1", "--servers", ",".join(self.addresses)]
        done = subprocess.run(["cargo", "xtask", "compat", "node", "java-3", *options], cwd=ROOT, check=False)
        self.assertEqual(done.returncode, 0, self.logs())

    @unittest.skipUnless(IS_WINDOWS, "a program in qemu cannot start another ARM program, unless the kernel is set up for that")
    def test_real_clients_work_with_muster_dev_and_ctrl_c_stops_its_nodes(self):
        dev = self.start_muster("dev", "dev", f"--base-port={self.port}")
        self.until(True, lambda: "all nodes are ready" in (self.folder / "dev.log").read_text())
        self.use_real_clients()
        dev.send_signal(signal.SIGINT)
        self.assertEqual(dev.wait(WAIT_SECONDS), 0, self.logs())
        self.assertNotIn("were killed", self.logs())
        for address in self.addresses:
            self.assertRaises(OSError, call, address, "/health/live")

    @unittest.skipIf(IS_WINDOWS, "muster dev runs the cluster there")
    def test_real_clients_work_with_three_nodes(self):
        self.cluster()
        self.use_real_clients()

    def test_acknowledged_writes_survive_snapshots_checkpoints_and_a_kill_of_all_nodes(self):
        flags = ["--set=raft.snapshot_every_entries=100", "--set=persistent.checkpoint_every_ms=200"]
        service = "serviceName=db&ephemeral=false&ip=127.0.0.1"
        nodes, ports = self.cluster(*flags), range(1, 351)
        self.until("ok", lambda: call(self.address, "/nacos/v1/ns/operator/switches?entry=check&value=false", "PUT"))
        for port in ports:
            call(self.addresses[port % 3], f"/nacos/v1/ns/instance?{service}&port={port}", "POST")
        self.until(True, lambda: any(self.folder.glob("data/1/raft/snapshots/*")))
        for node in nodes:
            kill(node)
        self.assertEqual(self.muster("doctor", "--data-dir", "data/1").count("damaged"), 0)
        self.cluster(*flags)
        for address in self.addresses:
            # Without a leader, a node can list an old state (G8). Only the admin API has strong reads.
            path = "/nacos/v3/admin/muster/service?serviceName=db&consistency=strong"
            self.until(True, lambda address=address, path=path: bool(call(address, path)))
            hosts = json.loads(call(address, "/nacos/v1/ns/instance/list?serviceName=db"))["hosts"]
            self.assertEqual(sorted(host["port"] for host in hosts), list(ports))
        for log in self.folder.glob("*.log"):
            self.assertNotRegex(log.read_text(), "damaged|panicked")

    def test_each_write_syncs_the_log_and_a_new_file_syncs_its_folder(self):
        trace = self.folder / "trace"
        self.node(before=["strace", "--follow-forks", "--seccomp-bpf", "--decode-fds=path", "--trace=fsync,fdatasync", "-o", trace])

        def syncs(path):
            return len(re.findall(rf"sync\(\d+<.*/{path}>", trace.read_text()))

        before = syncs("raft/log/[^>]+")
        for number in range(10):
            call(self.address, f"/nacos/v1/cs/configs?group=g&dataId=d&content={number}", "POST")
        self.until(True, lambda: syncs("raft/log/[^>]+") >= before + 10)
        self.assertGreater(syncs("raft/log"), 0)

    @unittest.skipUnless(IS_WINDOWS, "Linux has files with such names")
    def test_an_export_encodes_or_refuses_names_that_windows_would_lose(self):
        self.node()
        for namespace, name in [("a", "x:y"), ("b", "x"), ("b", "X")]:
            call(self.address, f"/nacos/v1/cs/configs?tenant={namespace}&group=g&dataId={name}&content=1", "POST")
        self.assertIn("is the same file", self.run_command("config", "export", "folder", "--namespace", "b").stderr)
        self.assertFalse((self.folder / "folder").exists())
        self.muster("config", "export", "folder", "--namespace", "a")
        self.assertEqual((self.folder / "folder/g/%78%3Ay").read_text(), "1")
        self.muster("config", "import", "folder", "--namespace", "public")
        self.assertEqual(call(self.address, "/nacos/v1/cs/configs?group=g&dataId=x:y"), "1")

    def test_a_second_node_gets_neither_the_folder_nor_the_port_of_a_running_one(self):
        self.node()
        same_folder = self.run_command("server", "--listen", self.addresses[1], "--data-dir", "my dätä")
        self.assertIn("another process uses this folder", same_folder.stderr)
        same_port = self.run_command("server", "--listen", self.address, "--data-dir", "other")
        self.assertEqual(same_port.returncode, 1)
        self.assertIn(self.address, same_port.stderr)

    def test_an_operator_logs_in_edits_a_configuration_and_saves_a_backup(self):
        node = self.node("--set=access.mode=enforced")
        self.muster("user", "first-admin", text="a-password")
        self.muster("user", "recover-admin", "--data-dir", "my dätä", text="another-password")
        self.muster("login", "nacos", text="another-password")
        self.muster("config", "set", "app.yaml", "--content", "colour: grün")
        (self.folder / "new.yaml").write_text("colour: red")
        self.environment["EDITOR"] = "copy /Y new.yaml" if IS_WINDOWS else "cp new.yaml"
        self.muster("config", "edit", "app.yaml", "--yes")
        self.assertEqual(self.muster("config", "get", "app.yaml").strip(), "colour: red")
        self.muster("config", "export", "folder")
        self.assertEqual([file.read_text() for file in self.folder.glob("folder/**/app.yaml")], ["colour: red"])
        self.muster("snapshot", "save", "backup")
        self.muster("snapshot", "inspect", "backup")
        node.send_signal(signal.SIGINT)
        self.assertEqual(node.wait(WAIT_SECONDS), 0, self.logs())


if __name__ == "__main__":
    unittest.main()
