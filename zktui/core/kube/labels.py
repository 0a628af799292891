"""Kubernetes label selectors, evaluated as the API machinery does.

Label selectors as people type them, in the grammar of kubectl's -l and --pod-selector.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from types import MappingProxyType

from msgspec import Struct

Labels = Mapping[str, str]

NO_LABELS: Labels = MappingProxyType({})


class Requirement(Struct, frozen=True):
    """One entry of `matchExpressions` (or of a node selector term).

    `operator` is Kubernetes' own word: In, NotIn, Exists, DoesNotExist, and for nodes also Gt and Lt.
    An operator this version does not know never matches: unknown is not safe.
    """

    key: str
    operator: str
    values: tuple[str, ...] = ()

    def matches(self, labels: Labels) -> bool:
        value = labels.get(self.key)
        match self.operator:
            case "In":
                return value is not None and value in self.values
            case "NotIn":
                # A missing key satisfies NotIn (apimachinery labels.Requirement.Matches).
                return value is None or value not in self.values
            case "Exists":
                return value is not None
            case "DoesNotExist":
                return value is None
            case "Gt" | "Lt":
                return _compares(value, self.operator, self.values)
            case _:
                return False


def _compares(value: str | None, operator: str, values: tuple[str, ...]) -> bool:
    try:
        left, right = int(value or ""), int(values[0])
    except (ValueError, IndexError):
        return False
    return left > right if operator == "Gt" else left < right


class Selector(Struct, frozen=True):
    """A `LabelSelector`. An empty one matches every object; use None for "no selector", which matches nothing."""

    requirements: tuple[Requirement, ...] = ()

    @classmethod
    def of_labels(cls, labels: Labels) -> Selector:
        return cls(tuple(Requirement(key, "In", (value,)) for key, value in sorted(labels.items())))

    def matches(self, labels: Labels) -> bool:
        return all(requirement.matches(labels) for requirement in self.requirements)

    def __str__(self) -> str:
        """The selector as kubectl's `-l` takes it."""
        parts: list[str] = []
        for item in self.requirements:
            values = ",".join(item.values)
            match item.operator:
                case "In" if len(item.values) == 1:
                    parts.append(f"{item.key}={values}")
                case "In":
                    parts.append(f"{item.key} in ({values})")
                case "NotIn":
                    parts.append(f"{item.key} notin ({values})")
                case "Exists":
                    parts.append(item.key)
                case "DoesNotExist":
                    parts.append(f"!{item.key}")
                case _:
                    parts.append(f"{item.key} {item.operator} {values}")
        return ",".join(parts)


_KEY = r"(?:[A-Za-z0-9.-]+/)?[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?"
_VALUE = r"[A-Za-z0-9._-]*"
_SET = re.compile(rf"^(?P<key>{_KEY})\s+(?P<word>in|notin)\s*\((?P<values>[^()]*)\)$")
_EQUALS = re.compile(rf"^(?P<key>{_KEY})\s*(?P<sign>==|=|!=)\s*(?P<value>{_VALUE})$")
_COMPARES = re.compile(rf"^(?P<key>{_KEY})\s*(?P<sign>[<>])\s*(?P<value>-?\d+)$")
_EXISTS = re.compile(rf"^(?P<no>!?)\s*(?P<key>{_KEY})$")


def parse_selector(text: str) -> Selector:
    """A selector from its text; an empty text selects everything. Raises ValueError naming the part not understood."""
    parts = [part.strip() for part in re.split(r",(?![^()]*\))", text)]
    if parts == [""]:
        return Selector()
    return Selector(tuple(_requirement(part) for part in parts))


def _requirement(part: str) -> Requirement:
    if found := _SET.match(part):
        values = tuple(value.strip() for value in found["values"].split(","))
        if all(re.fullmatch(_VALUE, value) for value in values):
            return Requirement(found["key"], "In" if found["word"] == "in" else "NotIn", values)
    elif found := _EQUALS.match(part):
        return Requirement(found["key"], "NotIn" if found["sign"] == "!=" else "In", (found["value"],))
    elif found := _COMPARES.match(part):
        return Requirement(found["key"], "Gt" if found["sign"] == ">" else "Lt", (found["value"],))
    elif found := _EXISTS.match(part):
        return Requirement(found["key"], "DoesNotExist" if found["no"] else "Exists")
    raise ValueError(f"not a label selector: {part!r}")
