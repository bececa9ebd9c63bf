"""Prints a port to which each offset can be added, and the result is free: `free_ports.py OFFSET ...`."""

import sys

from testkit import free_port

print(free_port([int(offset) for offset in sys.argv[1:]]))
