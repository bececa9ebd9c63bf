"""Splits answers into named parts, and finds the parts that differ."""

import json
from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import Any
from xml.etree import ElementTree

from testkit import Answer

# Servers list in any order, so lists are sorted by these members.
ORDER = ("ip", "port", "instanceId", "name", "serviceName", "dataId", "username", "role")
# Details that a publication can clear. If the real server has `null` there, muster must have no value either.
CLEARED = ("appName", "configTags", "desc", "use", "effect", "schema", "namespaceDesc")


def matches(part: str, patterns: list[str] | tuple[str, ...]) -> bool:
    return any(fnmatchcase(part, pattern) for pattern in patterns)


def differences(real: Answer, ours: Answer, varying: list[str]) -> Iterator[tuple[str, Any, Any]]:
    """Returns each part of the real answer that muster's has otherwise. Members that only muster fills are no difference."""
    if real.status != ours.status:
        yield "status", f"{real.status} {real.text}", f"{ours.status} {ours.text}"
        return
    for part, theirs, mine in compare("", parse(real), parse(ours)):
        if not (matches(part, varying) and outline(theirs) == outline(mine)):
            yield part, theirs, mine


def outline(value: Any) -> tuple[type, bool]:
    return type(value), value in (0, "0")


def parse(answer: Answer) -> Any:
    text = answer.text.strip()
    if text.lower().startswith(("<!doctype html", "<html")):
        return "a page"
    try:
        if text.startswith("<"):
            root = ElementTree.fromstring(text)
            return {root.tag: from_xml(root)}
        return json.loads(text)
    except (ValueError, ElementTree.ParseError):
        return text


def from_xml(element: ElementTree.Element) -> Any:
    members: dict[str, Any] = {f"@{name}": value for name, value in element.attrib.items()}
    for child in element:
        if child.tag in ("application", "instance"):
            members.setdefault(child.tag, []).append(from_xml(child))
        else:
            members[child.tag] = from_xml(child)
    if len(element) == 0 and members:
        members["$"] = element.text or ""
    return members or element.text or ""


def compare(part: str, real: Any, ours: Any) -> Iterator[tuple[str, Any, Any]]:
    # Metadata belongs to the user, so an additional key is a difference.
    if isinstance(real, dict) and isinstance(ours, dict) and not part.endswith("metadata"):
        for name, value in real.items():
            if value is not None or (name in CLEARED and ours.get(name)):
                yield from compare(f"{part}.{name}".lstrip("."), value, ours.get(name))
    elif isinstance(real, list) and isinstance(ours, list) and len(real) == len(ours):
        for index, (theirs, mine) in enumerate(zip(sorted(real, key=order), sorted(ours, key=order))):
            yield from compare(f"{part}.{index}".lstrip("."), theirs, mine)
    elif real != ours:
        yield part or "text", real, ours


def order(item: Any) -> list[str]:
    if not isinstance(item, dict):
        return [str(item)]
    return [str(item[name]) for name in ORDER if name in item]
