"""Prints a port to which each offset can be added, and the result is free: `free_ports.py OFFSET ...`."""

import socket
import sys


def is_free(port: int) -> bool:
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except (OSError, OverflowError):
            return False
    return True


def find(offsets: list[int]) -> int:
    while True:
        with socket.socket() as given:
            given.bind(("127.0.0.1", 0))
            base: int = given.getsockname()[1]
        if all(is_free(base + offset) for offset in offsets):
            return base


print(find([int(offset) for offset in sys.argv[1:]]))
