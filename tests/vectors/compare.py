"""Compares a real server's recording of a case with another server's."""

from collections.abc import Iterator
from typing import Any, NamedTuple, cast

from tests.vectors.recorder import Exchange

ABSENT = "(absent)"


class Difference(NamedTuple):
    """One value that differs. ``path`` is like ``body.details.causes[0].message``; a missing value is ``(absent)``."""

    case: str
    exchange: str
    path: str
    real: Any
    other: Any

    def __str__(self) -> str:
        return f"{self.case} / {self.exchange} / {self.path}: real {self.real!r}, here {self.other!r}"


def find_differences(real: list[Exchange], other: list[Exchange], case: str) -> list[Difference]:
    """Return every leaf that differs, and every key that only one side has. 1, 1.0 and true all differ."""
    names = [exchange["name"] for exchange in real]
    other_by_name = {exchange["name"]: exchange for exchange in other}
    if missing := [name for name in [*names, *other_by_name] if name not in other_by_name or name not in names]:
        return [Difference(case, name, "", name in names, name in other_by_name) for name in missing]
    return [
        Difference(case, exchange["name"], path, left, right)
        for exchange in real
        for path, left, right in _diff("", exchange["reply"], other_by_name[exchange["name"]]["reply"])
    ]


def _diff(path: str, real: Any, other: Any) -> Iterator[tuple[str, Any, Any]]:
    if isinstance(real, dict) and isinstance(other, dict):
        left, right = cast("dict[str, Any]", real), cast("dict[str, Any]", other)
        for key in sorted({*left, *right}):
            yield from _diff(f"{path}.{key}".lstrip("."), left.get(key, ABSENT), right.get(key, ABSENT))
    elif isinstance(real, list) and isinstance(other, list):
        real_items, other_items = cast("list[Any]", real), cast("list[Any]", other)
        if len(real_items) != len(other_items):
            yield f"{path}.length", len(real_items), len(other_items)
        for index, (left, right) in enumerate(zip(real_items, other_items, strict=False)):
            yield from _diff(f"{path}[{index}]", left, right)
    elif type(cast("object", real)) is not type(cast("object", other)) or real != other:
        yield path, real, other
