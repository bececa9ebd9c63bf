"""Reads the files with cases. README.md describes their format."""

import re
from dataclasses import dataclass, field, replace
from pathlib import Path
from string import Template


@dataclass(frozen=True)
class Explanation:
    """The parts of an answer that may differ, and the first cell of the row of docs/reference/differences.md that says why."""

    parts: tuple[str, ...]
    row: str
    place: str
    # If there are any, it holds only for these variants of a case.
    variants: tuple[str, ...] = ()


@dataclass
class Step:
    place: str
    method: str
    path: str
    headers: dict[str, str] = field(default_factory=dict)
    body: str | None = None
    explanations: list[Explanation] = field(default_factory=list)
    is_varied: bool = False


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
    return [variant for case in cases for variant in variants_of(case)]


def variants_of(case: Case) -> list[Case]:
    """Returns the case, and two more for each parameter of a varied step: `NAME=` sends it empty, and `-NAME` leaves it out."""
    varied = next((step for step in case.steps if step.is_varied), None)
    if varied is None:
        return [case]
    route, _, query = Template(varied.path).safe_substitute(case.variables).partition("?")
    pairs = query.split("&")
    queries = {"complete": pairs}
    for pair in pairs:
        name = pair.partition("=")[0]
        others = [other for other in pairs if other != pair]
        queries[f"{name}="] = [*others, f"{name}="]
        queries[f"-{name}"] = others

    def changed(step: Step, variant: str) -> Step:
        path = f"{route}?{'&'.join(queries[variant])}" if step is varied else step.path
        return replace(step, path=path, explanations=[one for one in step.explanations if not one.variants or variant in one.variants])

    return [replace(case, name=f"{case.name} ({variant})", steps=[changed(step, variant) for step in case.steps]) for variant in queries]


def add(shared: Case, step: Step | None, word: str, rest: str, place: str) -> None:
    """Adds a line to a step, or before the first case to all cases."""
    name, _, value = rest.partition(": ")
    if word == "differs":
        parts, _, variants = name.partition(" if ")
        (step or shared).explanations.append(Explanation(tuple(parts.split()), value, place, tuple(variants.split())))
    elif word == "each" and step:
        step.is_varied = True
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
