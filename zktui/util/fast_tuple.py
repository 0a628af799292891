"""A faster constructor for named tuples that are created by the million, such as those of znodes."""

from typing import Protocol


class _TupleFactory(Protocol):
    def __call__[T](self, cls: type[T], values: tuple[object, ...], /) -> T: ...


make_tuple: _TupleFactory = vars(tuple)["__new__"]
"""Create a named tuple from all of its values, in half the time of its own constructor."""
