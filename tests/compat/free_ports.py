"""Prints a port to which each offset can be added, and the result is free: `free_ports.py OFFSET ...`."""

import random
import socket
import sys

# Linux gives the ports from 32768 to outgoing connections, so one of those can be taken before a slow program listens on it.
PORTS = range(10_000, 31_000)


def is_free(port: int) -> bool:
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def find(offsets: list[int]) -> int:
    while True:
        base = random.choice(PORTS)
        if all(is_free(base + offset) for offset in offsets):
            return base


print(find([int(offset) for offset in sys.argv[1:]]))
