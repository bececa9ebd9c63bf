"""A mishap, what `muster doctor` must say about it, and the repair that follows that advice."""

from collections.abc import Callable
from dataclasses import dataclass

from network import Machine
from reference import Reference


@dataclass(frozen=True)
class Mishap:
    # A regular expression for the first finding.
    cause: str
    # Gets the first finding, and does only what that says.
    repair: Callable[[str], object]
    # A regular expression for advice that would be false. No finding may have it, also not while the mishap begins.
    never: str = "firewall"
    # The arguments of `doctor`. Without `--server`, it asks nginx.
    words: tuple[str, ...] = ()
    # Where `doctor` runs. By default on the machine of the clients.
    machine: Machine | None = None
    # The numbers of the nodes whose consoles must name the cause, too.
    consoles: tuple[int, ...] = (1, 2)
    # The arguments after the repair, if they are others.
    words_after: tuple[str, ...] | None = None


SetUp = Callable[[Reference], Mishap]
MISHAPS: dict[str, SetUp] = {}


def mishap(set_up: SetUp) -> SetUp:
    """Lists a function that breaks a healthy deployment. Its name and its first line describe the mishap."""
    MISHAPS[set_up.__name__.replace("_", "-")] = set_up
    return set_up
