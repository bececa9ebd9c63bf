"""What the tests on the reference deployment share."""

import unittest
from collections.abc import Callable
from pathlib import Path

from reference import Reference
from testkit import kill, poll, start


class ReferenceCase(unittest.TestCase):
    """All tests use one deployment, and each leaves it without faults."""

    deployment: Reference

    def setUp(self) -> None:
        self.network, self.nodes, self.muster = self.deployment.network, self.deployment.nodes, self.deployment.muster
        self.addCleanup(self.deployment.restore)

    def until(self, expected: object, ask: Callable[[], object]) -> None:
        self.assertEqual(poll(expected, ask), expected)

    def client(self, name: str, *command: object, **environment: str) -> Path:
        """Starts a program on the machine of the clients, which ends with the test. Returns the file with its output."""
        clients = self.deployment.clients
        output = clients.folder / f"{name}.log"
        process = start(clients.inside(*command), output, cwd=clients.folder, env=self.deployment.environment | environment)
        self.addCleanup(kill, process)
        return output

    def until_printed(self, output: Path, text: str) -> None:
        poll(True, lambda: text in output.read_text())
        self.assertIn(text, output.read_text())
