"""A faster constructor for named tuples that are created by the million, such as those of znodes."""

from __future__ import annotations

from typing import Protocol, TypeVar

T = TypeVar("T")


class _TupleFactory(Protocol):
    def __call__(self, cls: type[T], values: tuple[object, ...], /) -> T: ...


make_tuple: _TupleFactory = vars(tuple)["__new__"]
"""Create a named tuple from all of its values, in half the time of its own constructor."""
