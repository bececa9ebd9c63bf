"""The most that each scene may cost. docs/reference/bad-days.md explains the figures."""

from dataclasses import dataclass, field

from recording import Measure

Figures = dict[Measure, float]

# The 10 s between two polls, less the 3 s that a change may take, for one of two libraries.
UNTIL_NEXT_POLL = {
    "stale_s": 3.5,
    "above_nacos": {Measure.STALE_LISTS: "A client 1.x gets pushes only from the nodes that it has polled. If chance has chosen dead ones, it waits for its next poll."},
}


@dataclass(frozen=True)
class Limits:
    """For the clients of one way. What is not named must be 0."""

    # None if no node serves for as long as the scene chooses. The same holds for `stale_s`.
    calls: float | None = 0
    # None if these clients have no majority for some time.
    writes: float | None = 0
    short_s: float = 0
    stale_s: float | None = 0
    stale_configs_s: float = 0
    steps_back: float = 0
    # For each limit above Nacos's figure: why muster cannot reach that figure.
    above_nacos: dict[Measure, str] = field(default_factory=dict)

    def figures(self) -> Figures:
        limits = {
            Measure.FAILED_CALLS: self.calls,
            Measure.FAILED_WRITES: self.writes,
            Measure.SHORT_LISTS: self.short_s,
            Measure.STALE_LISTS: self.stale_s,
            Measure.STALE_CONFIGS: self.stale_configs_s,
            Measure.STEPS_BACK: self.steps_back,
            Measure.DOWN: 0,
        }
        return {measure: limit for measure, limit in limits.items() if limit is not None}

    def exceeding(self, nacos: Figures) -> set[Measure]:
        """Returns the limits that allow more than Nacos has."""
        # A stale list is better than a short one, and an empty list cannot be stale.
        spared_s = round(max(nacos[Measure.SHORT_LISTS] - self.short_s, 0), 1)
        allowed = nacos | {Measure.STALE_LISTS: nacos[Measure.STALE_LISTS] + spared_s}
        return {measure for measure, limit in self.figures().items() if limit > allowed.get(measure, limit)}
