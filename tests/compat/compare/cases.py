"""Reads the files with cases. README.md describes their format."""

import re
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Explanation:
    """The parts of an answer that may differ, and the first cell of the row of docs/compat.md that says why."""

    parts: tuple[str, ...]
    row: str
    place: str


@dataclass
class Step:
    place: str
    method: str
    path: str
    headers: dict[str, str] = field(default_factory=dict)
    body: str | None = None
    explanations: list[Explanation] = field(default_factory=list)


@dataclass
class Case:
    name: str
    variables: dict[str, str]
    # Parts of which only the type is compared, and whether they are 0.
    varying: list[str]
    # These hold for all cases of a file.
    explanations: list[Explanation]
    steps: list[Step] = field(default_factory=list)


def read(file: Path, target: str) -> list[Case]:
    """Returns the cases and the steps that are for this target."""
    shared = Case("", {}, [], [])
    cases: list[Case] = []
    is_case_skipped = is_step_skipped = False
    for number, line in enumerate(file.read_text(encoding="utf-8").splitlines(), 1):
        place = f"{file.name}:{number}"
        only, text = re.fullmatch(r"\s*(?:\[([\w -]+)\] )?(.*)", line).groups()  # type: ignore[union-attr]
        is_skipped = only is not None and target not in only.split()
        word, _, rest = text.partition(" ")
        if word == "==":
            is_case_skipped = is_skipped
            if not is_skipped:
                cases.append(Case(rest, shared.variables, shared.varying, shared.explanations))
        elif not word or word.startswith("#") or is_case_skipped:
            continue
        elif word.isupper():
            is_step_skipped = is_skipped
            if not is_skipped:
                cases[-1].steps.append(Step(place, word, rest))
        elif not is_skipped and not (cases and is_step_skipped):
            add(shared, cases[-1].steps[-1] if cases else None, word, rest, place)
    return cases


def add(shared: Case, step: Step | None, word: str, rest: str, place: str) -> None:
    """Adds a line to a step, or before the first case to all cases."""
    name, _, value = rest.partition(": ")
    if word == "differs":
        (step or shared).explanations.append(Explanation(tuple(name.split()), value, place))
    elif word == "header" and step:
        step.headers[name] = value
    elif word == "body" and step:
        step.body = rest
    elif word == "set" and not step:
        shared.variables[name] = value
    elif word == "varies" and not step:
        shared.varying.extend(rest.split())
    else:
        raise SystemExit(f"{place}: {word!r} is unknown here")
