"""Kubernetes label selectors, evaluated like apimachinery and parsed like kubectl's -l and --pod-selector."""

import re
from collections.abc import Mapping

from msgspec import Struct

Labels = Mapping[str, str]

NO_LABELS: Labels = frozendict()


class Requirement(Struct, frozen=True):
    """One entry of `matchExpressions`, or of a node selector term.

    `operator` is In, NotIn, Exists or DoesNotExist, and for nodes also Gt or Lt. An unknown operator never matches,
    because unknown is not safe.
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
                return _matches_comparison(value, self.operator, self.values)
            case _:
                return False


def _matches_comparison(value: str | None, operator: str, values: tuple[str, ...]) -> bool:
    try:
        left = int(value or "")
        right = int(values[0])
    except ValueError, IndexError:
        return False
    return left > right if operator == "Gt" else left < right


class Selector(Struct, frozen=True):
    """A `LabelSelector`. An empty one matches every object; use None for "no selector", which matches nothing."""

    requirements: tuple[Requirement, ...] = ()

    @classmethod
    def from_labels(cls, labels: Labels) -> Selector:
        return cls(tuple(Requirement(key, "In", (value,)) for key, value in sorted(labels.items())))

    def matches(self, labels: Labels) -> bool:
        return all(requirement.matches(labels) for requirement in self.requirements)

    def __str__(self) -> str:
        """Return the selector in the syntax of kubectl's `-l`."""
        parts: list[str] = []
        for requirement in self.requirements:
            values = ",".join(requirement.values)
            match requirement.operator:
                case "In" if len(requirement.values) == 1:
                    parts.append(f"{requirement.key}={values}")
                case "In":
                    parts.append(f"{requirement.key} in ({values})")
                case "NotIn":
                    parts.append(f"{requirement.key} notin ({values})")
                case "Exists":
                    parts.append(requirement.key)
                case "DoesNotExist":
                    parts.append(f"!{requirement.key}")
                case _:
                    parts.append(f"{requirement.key} {requirement.operator} {values}")
        return ",".join(parts)


_KEY_REGEX = r"(?:[A-Za-z0-9.-]+/)?[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?"
_VALUE_REGEX = r"[A-Za-z0-9._-]*"
_SET_PATTERN = re.compile(rf"^(?P<key>{_KEY_REGEX})\s+(?P<word>in|notin)\s*\((?P<values>[^()]*)\)$")
_EQUALITY_PATTERN = re.compile(rf"^(?P<key>{_KEY_REGEX})\s*(?P<sign>==|=|!=)\s*(?P<value>{_VALUE_REGEX})$")
_COMPARISON_PATTERN = re.compile(rf"^(?P<key>{_KEY_REGEX})\s*(?P<sign>[<>])\s*(?P<value>-?\d+)$")
_EXISTS_PATTERN = re.compile(rf"^(?P<no>!?)\s*(?P<key>{_KEY_REGEX})$")


def parse_selector(text: str) -> Selector:
    """Parse a label selector. An empty text selects everything. Raises ValueError, which names the invalid part."""
    parts = [part.strip() for part in re.split(r",(?![^()]*\))", text)]
    if parts == [""]:
        return Selector()
    return Selector(tuple(_parse_requirement(part) for part in parts))


def _parse_requirement(part: str) -> Requirement:
    if match := _SET_PATTERN.match(part):
        values = tuple(value.strip() for value in match["values"].split(","))
        if all(re.fullmatch(_VALUE_REGEX, value) for value in values):
            return Requirement(match["key"], "In" if match["word"] == "in" else "NotIn", values)
    elif match := _EQUALITY_PATTERN.match(part):
        return Requirement(match["key"], "NotIn" if match["sign"] == "!=" else "In", (match["value"],))
    elif match := _COMPARISON_PATTERN.match(part):
        return Requirement(match["key"], "Gt" if match["sign"] == ">" else "Lt", (match["value"],))
    elif match := _EXISTS_PATTERN.match(part):
        return Requirement(match["key"], "DoesNotExist" if match["no"] else "Exists")
    raise ValueError(f"invalid label selector: {part!r}")
