"""Turns recordings into figures, holds them against the limits, and writes the tables."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path
from statistics import mean

from limits import Figures
from recording import Measure, Period, Recording
from scene import Scene

SECONDS = (Measure.SHORT_LISTS, Measure.STALE_LISTS, Measure.STALE_CONFIGS, Measure.DOWN)
NEVER_AFTERWARDS = (Measure.FAILED_CALLS, Measure.SHORT_LISTS)
KEPT = Path(__file__).resolve().parent / "nacos.json"
# By scene and way.
Results = dict[str, dict[str, Figures]]


def kept_of_nacos() -> Results:
    scenes = json.loads(KEPT.read_text())
    return {name: {way: {Measure(it): n for it, n in figures.items()} for way, figures in ways.items()} for name, ways in scenes.items()}


def keep_of_nacos(results: Results) -> None:
    scenes = kept_of_nacos() | results
    named = {name: {way: {it.value: round(n, 1) for it, n in figures.items()} for way, figures in ways.items()} for name, ways in scenes.items()}
    KEPT.write_text(json.dumps(named, indent=1) + "\n")


def figures_of_play(recording: Recording, way: str, periods: list[Period]) -> Figures:
    """Adds up the periods and the libraries. For seconds, it takes the mean of the libraries."""
    groups = [[recording.count(group, period) for period in periods] for group in recording.groups() if group.endswith(way)]
    sums = {measure: [sum(counted[measure] for counted in group) for group in groups] for measure in Measure}
    return {measure: mean(figures) if measure in SECONDS else sum(figures) for measure, figures in sums.items()}


def figures_of(plays: list[Recording], way: str, only_period: str | None = None) -> Figures:
    """Returns the mean of the plays."""
    each = [figures_of_play(play, way, [it for it in play.periods if only_period in (None, it.name)]) for play in plays]
    return {measure: mean(figures[measure] for figures in each) for measure in Measure}


def shown(figure: float | None) -> str:
    return "-" if figure is None else f"{figure:.1f}".removesuffix(".0")


def complaints(scene: Scene, plays: list[Recording]) -> Iterator[str]:
    for way, limits in scene.limits.items():
        whole, afterwards = figures_of(plays, way), figures_of(plays, way, "afterwards")
        for measure, limit in limits.figures().items():
            if round(whole[measure], 1) > limit:
                yield f"FAILED {scene.name}, {way}: {measure.value}: {shown(whole[measure])}, and the limit is {shown(limit)}"
            elif measure in NEVER_AFTERWARDS and round(afterwards[measure], 1) > 0:
                yield f"FAILED {scene.name}, {way}: {measure.value}: {shown(afterwards[measure])} after the mishap"


def details(recording: Recording) -> str:
    """Returns the figures above 0 of each period and group, with the most frequent errors."""
    lines = []
    for period in recording.periods:
        for group in recording.groups():
            if figures := [f"{measure.value}: {shown(it)}" for measure, it in recording.count(group, period).items() if it]:
                lines.append(f"    {period.name}, {group}: {'; '.join(figures)}\n")
            errors = Counter(f"{call.kind}: {call.error[:120]}" for call in recording.calls_of(group, period) if call.error)
            lines += [f"        {times} x {error}\n" for error, times in errors.most_common(3)]
    return "".join(lines)


def markdown(head: list[str], lines: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(line)} |\n" for line in [head, ["---"] * len(head), *lines])


def table(scenes: list[Scene], muster: Results) -> str:
    """Each cell has Nacos's figure, muster's figure and the limit."""
    nacos, lines = kept_of_nacos(), []
    for scene in scenes:
        for way, limits in scene.limits.items():
            columns = [nacos.get(scene.name, {}).get(way, {}), muster.get(scene.name, {}).get(way, {}), limits.figures()]
            # No scene allows a report of DOWN, and most do not look for it.
            cells = [" / ".join(shown(column.get(it)) for column in columns) for it in Measure if it != Measure.DOWN]
            lines.append([f"`{scene.name}`", way, *cells])
    return markdown(["scene", "way", *(it.value for it in Measure if it != Measure.DOWN)], lines)


def reasons_table(scenes: list[Scene]) -> str:
    """Has one row for each reason why a limit is above Nacos's figure."""
    cases: dict[str, list[tuple[str, str]]] = defaultdict(list)
    for scene in scenes:
        for way, limits in scene.limits.items():
            is_of_all_ways = all(other.above_nacos == limits.above_nacos for other in scene.limits.values())
            for measure, why in limits.above_nacos.items():
                cases[why].append((f"`{scene.name}`" if is_of_all_ways else f"`{scene.name}` ({way})", measure.value))
    rows = [[*(", ".join(dict.fromkeys(column)) for column in zip(*found, strict=True)), why] for why, found in cases.items()]
    return markdown(["scenes", "figures", "why muster has more"], rows)


def write_manual(page: Path, scenes: list[Scene], muster: Results) -> None:
    """Replaces the tables of the page."""
    tables = {
        "scene | what happens": markdown(["scene", "what happens"], [[f"`{it.name}`", it.description] for it in scenes]),
        "scene | way | failed calls": table(scenes, muster),
        "scenes | figures": reasons_table(scenes),
    }
    text = page.read_text()
    for head, new in tables.items():
        text, found = re.subn(rf"^\| {re.escape(head)} .*\n(\|.*\n)*", lambda _, new=new: new, text, flags=re.MULTILINE)
        assert found == 1, f"{page} lacks the table {head}"
    page.write_text(text)
