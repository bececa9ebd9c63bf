"""Gives a test namespaces of its own, so that it changes nothing on the machine and leaves nothing behind. This needs root."""

import ctypes
import os
import signal
import subprocess
import sys
from pathlib import Path

CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWNET = 0x20000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
# After `contain`, a folder in memory that only this test sees, and that ends with it.
SCRATCH = Path("/dev/shm")
LIBC = ctypes.CDLL(None, use_errno=True)


def unshare(namespaces: int) -> None:
    if LIBC.unshare(namespaces) != 0:
        raise OSError(ctypes.get_errno(), "cannot make a namespace; this needs root")


def mount(*words: str | Path) -> None:
    assert is_contained(), "call contain() first"
    subprocess.run(["mount", "--no-mtab", *words], check=True)


def is_contained() -> bool:
    return os.getpid() == 1


def contain() -> None:
    """Goes on in a child that has its own processes and mounts. Call it before any thread starts.

    The child is the first process of its namespace. When it ends, also by `kill -9` of the test, Linux kills all that it has started, and
    with that its networks, mounts and files in SCRATCH are gone.
    """
    sys.stdout.flush()
    unshare(CLONE_NEWPID)
    if child := os.fork():
        # Ctrl-C reaches the child too, which may have something to say.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    unshare(CLONE_NEWNS)
    mount("--make-rprivate", "/")
    mount("--types=proc", "proc", "/proc")
    mount("--types=tmpfs", "scratch", SCRATCH)


def enter_new_network() -> None:
    """From now on, this process and its children have only loopback, and a firewall of their own."""
    unshare(CLONE_NEWNET)
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
