"""The pipe between a node and its log, as under systemd or in a container."""

import contextlib
import os

from network import Machine, Network
from service import Service


class LogPipe:
    """Outlasts the restarts of its node."""

    def __init__(self, network: Network, machine: Machine) -> None:
        reading_end, self.writing_end = os.pipe()
        for end in (reading_end, self.writing_end):
            network.stack.callback(os.close, end)
        # Leaves out the empty lines with which `block` fills the pipe.
        self.reader = Service(network, machine, ["grep", "--text", "--line-buffered", "."], stdin=reading_end)
        self.reader.start()

    def block(self) -> None:
        """Stalls the reader and fills the pipe, so that the very next line has to wait."""
        self.reader.pause()
        # Opened anew, because the node shares the flags of `writing_end`, and its writes must go on blocking.
        filler = os.open(f"/proc/self/fd/{self.writing_end}", os.O_WRONLY | os.O_NONBLOCK)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(filler, b"\n")
        os.close(filler)

    def unblock(self) -> None:
        self.reader.resume()
