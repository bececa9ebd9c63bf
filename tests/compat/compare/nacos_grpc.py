"""Sends any JSON as a request of Nacos's gRPC protocol. A real client would check it first."""

import json
import re
import socket
import time
from typing import Any

DATA, HEADERS, RESET, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
SETUP = {"clientVersion": "Nacos-Java-Client:v2.2.4", "labels": {"source": "sdk", "module": "naming"}}


def field(number: int, value: bytes) -> bytes:
    """Encodes a field of protobuf that has a length."""
    head, rest = [number << 3 | 2], len(value)
    while rest > 127:
        head.append(rest & 127 | 128)
        rest >>= 7
    return bytes([*head, rest]) + value


class Connection:
    """One call at a time over HTTP/2. It reads no headers, and ignores what the server pushes."""

    def __init__(self, port: int, login: dict[str, str]) -> None:
        self.login = b"".join(field(7, field(1, name.encode()) + field(2, value.encode())) for name, value in login.items())
        self.socket = socket.create_connection(("127.0.0.1", port + 1000), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb")
        self.stream = -1
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.write_frame(SETTINGS, 0, 0, b"")
        self.write_frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4))
        self.send("/BiRequestStream/requestBiStream", "ConnectionSetupRequest", SETUP, 0)
        # Nacos 2.2 does not acknowledge a setup.
        for _ in range(300):
            if self.call("HealthCheckRequest", {})[1]["resultCode"] == 200:
                return
            time.sleep(0.1)
        raise TimeoutError("the server has not registered the connection")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def call(self, kind: str, body: dict[str, Any]) -> tuple[str, dict[str, Any]]:
        """Returns the type and the JSON of the answer."""
        self.send("/Request/request", kind, body, END_STREAM)
        answer = self.read_answer()
        found = re.search(rb'([A-Z][A-Za-z]+Response).*?(\{"[a-z].*\})', answer, re.DOTALL)
        if not found:
            raise ValueError(f"{kind} has the answer {answer!r}")
        return found[1].decode(), json.loads(found[2])

    def send(self, path: str, kind: str, body: dict[str, Any], flags: int) -> None:
        self.stream += 2
        headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost", "content-type": "application/grpc", "te": "trailers"}
        literals = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items())
        self.write_frame(HEADERS, END_HEADERS, self.stream, literals.encode())
        metadata = field(3, kind.encode()) + field(8, b"127.0.0.1") + self.login
        payload = field(2, metadata) + field(3, field(2, json.dumps(body).encode()))
        self.write_frame(DATA, flags, self.stream, b"\0" + len(payload).to_bytes(4) + payload)

    def write_frame(self, kind: int, flags: int, stream: int, body: bytes) -> None:
        self.socket.sendall(len(body).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + body)

    def read_answer(self) -> bytes:
        answer = b""
        while head := self.reader.read(9):
            kind, flags, stream = head[3], head[4], int.from_bytes(head[5:])
            body = self.reader.read(int.from_bytes(head[:3]))
            if kind == SETTINGS and not flags & ACK:
                self.write_frame(SETTINGS, ACK, 0, b"")
            if stream == self.stream and kind == DATA:
                answer += body
            if stream == self.stream and (kind == RESET or flags & END_STREAM):
                break
        return answer
