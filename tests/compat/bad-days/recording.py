"""What happened in a scene, and the figures that follow from it. Times are seconds since 1970."""

from bisect import bisect_right
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from enum import Enum
from itertools import pairwise
from typing import Any, NamedTuple

# The time that a change may take to reach a client. Nacos needs about 2 s between two nodes.
GRACE_S = 3


class Measure(Enum):
    FAILED_CALLS = "failed calls"
    FAILED_WRITES = "failed writes"
    SHORT_LISTS = "short lists, s"
    STALE_LISTS = "stale lists, s"
    STALE_CONFIGS = "stale configurations, s"
    STEPS_BACK = "steps back"
    DOWN = "reported DOWN, s"


class Period(NamedTuple):
    name: str
    begin: float
    end: float


class Call(NamedTuple):
    at: float
    app: str
    kind: str
    # Empty after a success.
    error: str


class View(NamedTuple):
    """What an application has of a list, a configuration or the health of the server, from this time on."""

    at: float
    app: str
    kind: str
    subject: str
    numbers: list[int]


class Fact(NamedTuple):
    """From this time on, the instance with a port is `alive` or `dead`, or clients should have a `version`."""

    at: float
    subject: str
    kind: str
    number: int


def group_of(app: str) -> str:
    """Returns the library and the way of an application: `2.4.3-nginx` for `2.4.3-nginx-1`."""
    return app.rpartition("-")[0]


def faults(view: View, facts: list[Fact], now: float) -> set[Measure]:
    """Returns what is wrong with a view, given the facts about its subject."""
    if view.kind == "health":
        return set() if view.numbers == [1] else {Measure.DOWN}
    latest = {fact.number: fact for fact in facts if fact.at <= now}
    settled = [fact for fact in latest.values() if fact.at <= now - GRACE_S]
    alive, dead, versions = ({fact.number for fact in settled if fact.kind == kind} for kind in ("alive", "dead", "version"))
    has = set(view.numbers)
    is_old = max(has, default=0) < max(versions, default=0)
    if view.kind == "config":
        return {Measure.STALE_CONFIGS} if is_old else set()
    is_short = bool(alive - has) or (bool(versions) and not has)
    is_stale = bool(dead & has) or (is_old and bool(has))
    return {measure for measure, is_true in ((Measure.SHORT_LISTS, is_short), (Measure.STALE_LISTS, is_stale)) if is_true}


def wrong_seconds(subjects: dict[str, list[View]], facts: dict[str, list[Fact]], period: Period) -> dict[Measure, float]:
    """Returns for how long at least one view of an application has had each fault."""
    changes = {view.at for views in subjects.values() for view in views}
    changes |= {fact.at + delay for known in facts.values() for fact in known for delay in (0, GRACE_S)}
    seconds: dict[Measure, float] = defaultdict(float)
    for begin, end in pairwise([period.begin, *sorted(at for at in changes if period.begin < at < period.end), period.end]):
        now, found = (begin + end) / 2, set()
        for subject, views in subjects.items():
            if known := bisect_right(views, now, key=lambda view: view.at):
                found |= faults(views[known - 1], facts[subject], now)
        for measure in found:
            seconds[measure] += end - begin
    return seconds


def steps_back(views: list[View]) -> list[View]:
    """Returns the views of one versioned subject that are older than the view before. No scene deletes a configuration while it counts."""
    # An empty list has no version, and counts as short.
    known = [view for view in views if view.numbers or view.kind == "config"]
    return [after for before, after in pairwise(known) if max(after.numbers, default=0) < max(before.numbers, default=0)]


@dataclass
class Recording:
    periods: list[Period] = field(default_factory=list)
    calls: list[Call] = field(default_factory=list)
    views: list[View] = field(default_factory=list)
    facts: list[Fact] = field(default_factory=list)

    @classmethod
    def load(cls, saved: dict[str, Any]) -> Recording:
        kinds = {"periods": Period, "calls": Call, "views": View, "facts": Fact}
        return cls(**{name: [kind(*row) for row in saved[name]] for name, kind in kinds.items()})

    def groups(self) -> list[str]:
        return sorted({group_of(call.app) for call in self.calls})

    def calls_of(self, group: str, period: Period) -> list[Call]:
        return [call for call in self.calls if group_of(call.app) == group and period.begin <= call.at < period.end]

    def histories(self) -> dict[str, dict[str, list[View]]]:
        """Returns the views by application and subject."""
        found: dict[str, dict[str, list[View]]] = defaultdict(lambda: defaultdict(list))
        for view in list(self.views):
            found[view.app][view.subject].append(view)
        return found

    def facts_about(self, subject: str) -> list[Fact]:
        return [fact for fact in self.facts if fact.subject == subject]

    def wrong_views(self, now: float) -> list[View]:
        """Returns the latest views that are wrong at this time."""
        latest = [views[-1] for subjects in self.histories().values() for views in subjects.values()]
        return [view for view in latest if faults(view, self.facts_about(view.subject), now)]

    def count(self, group: str, period: Period) -> dict[Measure, float]:
        """Returns the figures of a group: sums for counts, and the mean of its applications for seconds."""
        failed = Counter(call.kind == "publish" for call in self.calls_of(group, period) if call.error)
        figures = dict.fromkeys(Measure, 0.0) | {Measure.FAILED_CALLS: failed[False], Measure.FAILED_WRITES: failed[True]}
        apps = [subjects for app, subjects in self.histories().items() if group_of(app) == group]
        for subjects in apps:
            facts = {subject: self.facts_about(subject) for subject in subjects}
            for measure, seconds in wrong_seconds(subjects, facts, period).items():
                figures[measure] += seconds / len(apps)
            versioned = [views for subject, views in subjects.items() if any(fact.kind == "version" for fact in facts[subject])]
            figures[Measure.STEPS_BACK] += sum(period.begin <= view.at < period.end for views in versioned for view in steps_back(views))
        return figures
