"""A scene: a mishap, with the most that it may cost. The first line of its description goes into the manual."""

from collections.abc import Callable
from dataclasses import dataclass

from limits import Limits
from stage import Stage

Play = Callable[[Stage], None]
UNNOTICED = Limits()


@dataclass(frozen=True)
class Scene:
    name: str
    play: Play
    # By way. Only these ways have clients.
    limits: dict[str, Limits]
    has_logins: bool
    # How often it is played. The means count.
    plays: int

    @property
    def recording_names(self) -> list[str]:
        return [self.name, *(f"{self.name}-{number}" for number in range(2, self.plays + 1))]

    @property
    def description(self) -> str:
        return (self.play.__doc__ or "").splitlines()[0]


def scene(direct: Limits | None = UNNOTICED, nginx: Limits | None = UNNOTICED, has_logins: bool = True, plays: int = 1) -> Callable[[Play], Scene]:
    limits = {way: limits for way, limits in (("direct", direct), ("nginx", nginx)) if limits}
    return lambda play: Scene(play.__name__.replace("_", "-"), play, limits, has_logins, plays)


def scenes_of(*modules: object) -> dict[str, Scene]:
    return {it.name: it for module in modules for it in vars(module).values() if isinstance(it, Scene)}
