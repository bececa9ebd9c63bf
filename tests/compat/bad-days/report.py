"""Keeps the recordings of each side in a file, compares them, and writes the tables."""

import fcntl
import json
import math
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import mean

from recording import Measure, Period, Recording
from scenes import SCENES, Scene
from stage import WAYS

SECONDS = (Measure.SHORT_LISTS, Measure.STALE_LISTS, Measure.STALE_CONFIGS)
Figures = dict[Measure, float]


def load(file: Path) -> dict[str, Recording]:
    saved = json.loads(file.read_text() or "{}") if file.exists() else {}
    return {name: Recording.load(recording) for name, recording in saved.items()}


def save(file: Path, name: str, recording: Recording | None) -> None:
    """Replaces the recording of one scene, or removes it. Several runs may share the file."""
    with file.open("a+") as opened:
        fcntl.flock(opened, fcntl.LOCK_EX)
        opened.seek(0)
        saved = json.loads(opened.read() or "{}") | {name: recording and vars(recording)}
        text = json.dumps({name: recording for name, recording in saved.items() if recording})
        opened.truncate(0)
        opened.write(text)


@dataclass(frozen=True)
class Row:
    """The figures of one group in one period."""

    scene: Scene
    period: str
    group: str
    nacos: Figures
    muster: Figures
    # What the failed calls at muster have said.
    errors: Counter[str]

    def worse(self) -> list[Measure]:
        def allowed(measure: Measure) -> float:
            by_chance = self.scene.chances.get((self.group, measure))
            # Chance excuses only the mishap itself, and not the time afterwards.
            if by_chance is not None and self.period != "afterwards":
                return by_chance
            # A short list is worse than a stale one, and an empty list cannot be stale.
            at_nacos = self.nacos[measure] + (self.nacos[Measure.SHORT_LISTS] if measure == Measure.STALE_LISTS else 0)
            limits = self.scene.limits | (self.scene.direct_limits if self.group.endswith("-direct") else {})
            return min(at_nacos + measure.noise(at_nacos), limits.get(measure, math.inf))

        compared = [measure for measure in Measure if self.scene.has_majority or measure != Measure.FAILED_WRITES]
        return [measure for measure in compared if self.muster[measure] > allowed(measure)]


def errors(recording: Recording, group: str, period: Period) -> Counter[str]:
    return Counter(f"{call.kind}: {call.error}" for call in recording.calls_of(group, period) if call.error)


def compare(scene: Scene, nacos: Recording, muster: Recording) -> Iterator[Row]:
    assert [it.name for it in nacos.periods] == [it.name for it in muster.periods], f"{scene.name} has changed; play it on both sides"
    assert nacos.groups() == muster.groups()
    for at_nacos, at_muster in zip(nacos.periods, muster.periods, strict=True):
        for group in muster.groups():
            yield Row(scene, at_muster.name, group, nacos.count(group, at_nacos), muster.count(group, at_muster), errors(muster, group, at_muster))


def mean_figures(plays: list[Figures]) -> Figures:
    return {measure: mean(figures[measure] for figures in plays) for measure in Measure}


def compare_plays(scene: Scene, nacos: dict[str, Recording], muster: dict[str, Recording]) -> Iterator[Row]:
    """Returns the rows of a scene, with the means of its plays."""
    plays = [compare(scene, nacos[name], muster[name]) for name in scene.recording_names]
    for rows in zip(*plays, strict=True):
        at_nacos, at_muster = mean_figures([row.nacos for row in rows]), mean_figures([row.muster for row in rows])
        yield replace(rows[0], nacos=at_nacos, muster=at_muster, errors=sum((row.errors for row in rows), Counter()))


def shown(measure: Measure, figure: float) -> str:
    return f"{figure:.1f}".removesuffix(".0") if measure in SECONDS else f"{figure:.0f}"


def aligned(lines: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip() for line in lines)


def one_side(recording: Recording) -> str:
    """Returns a line for each period and group that has a figure above 0."""
    lines = []
    for period in recording.periods:
        for group in recording.groups():
            if figures := [f"{measure.value}: {shown(measure, it)}" for measure, it in recording.count(group, period).items() if it]:
                lines.append(f"    {period.name}, {group}: {'; '.join(figures)}\n")
    return "".join(lines)


def table(rows: list[Row]) -> str:
    lines = [["Nacos / muster", "period", "clients", *(measure.value for measure in Measure)]]
    for row in rows:
        cells = [f"{shown(it, row.nacos[it])} / {shown(it, row.muster[it])}{' WORSE' * (it in row.worse())}" for it in Measure]
        lines.append([row.scene.name, row.period, row.group, *cells])
    return aligned(lines)


def complaints(rows: list[Row]) -> Iterator[str]:
    for row in rows:
        for measure in row.worse():
            figures = f"{shown(measure, row.muster[measure])} at muster, {shown(measure, row.nacos[measure])} at Nacos"
            yield f"FAILED {row.scene.name}, {row.period}, {row.group}: {measure.value}: {figures}"
        if {Measure.FAILED_CALLS, Measure.FAILED_WRITES} & set(row.worse()):
            yield from (f"    {times} x {error}" for error, times in row.errors.most_common(3))


def cell(measure: Measure, rows: list[Row]) -> str:
    """Adds up the periods and the libraries. For seconds, it takes the mean of the libraries."""
    groups = sorted({row.group for row in rows})
    combine = mean if measure in SECONDS else sum
    nacos = combine(sum(row.nacos[measure] for row in rows if row.group == group) for group in groups)
    muster = combine(sum(row.muster[measure] for row in rows if row.group == group) for group in groups)
    text = f"{shown(measure, nacos)} / {shown(measure, muster)}"
    return f"**{text}**" if any(measure in row.worse() for row in rows) else text


def markdown(head: list[str], lines: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(line)} |\n" for line in [head, ["---"] * len(head), *lines])


def write_manual(page: Path, rows: list[Row]) -> None:
    """Replaces the two tables of the page."""
    figures = []
    for scene in SCENES.values():
        for way in WAYS:
            own = [row for row in rows if row.scene == scene and row.group.endswith(way)]
            cells = [cell(it, own) + " †" * (it == Measure.FAILED_WRITES and not scene.has_majority) for it in Measure]
            figures.append([f"`{scene.name}`" if way == WAYS[0] else "", way, *cells])
    tables = {
        "scene | what happens": markdown(["scene", "what happens"], [[f"`{it.name}`", it.description] for it in SCENES.values()]),
        "scene | way": markdown(["scene", "way", *(measure.value for measure in Measure)], figures),
    }
    text = page.read_text()
    for head, new in tables.items():
        text, found = re.subn(rf"^\| {re.escape(head)} .*\n(\|.*\n)*", lambda _, new=new: new, text, flags=re.MULTILINE)
        assert found == 1, f"{page} lacks the table {head}"
    page.write_text(text)
