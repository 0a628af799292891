"""Immutable records that cost little to define.

`dataclass(frozen=True)` compiles six methods for each class at import: a millisecond each, and the first screen loads
more than a hundred. Here only `__init__` is compiled, when the first instance is made.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import MISSING, FrozenInstanceError, dataclass, field, fields
from operator import attrgetter
from typing import Any, NoReturn, Protocol, TypeVar, dataclass_transform

T = TypeVar("T")


class _Maker(Protocol):
    def __call__(self, cls: type[T], values: tuple[object, ...], /) -> T: ...


make_tuple: _Maker = vars(tuple)["__new__"]
"""A named tuple from all of its values, in half the time of its constructor. For what is made by the million."""


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def frozen(cls: type[T]) -> type[T]:
    """As `dataclass(frozen=True, slots=True)`, without `__post_init__`, `kw_only` and `init=False`."""
    cls.__doc__ = cls.__doc__ or cls.__name__  # or dataclass makes one from the signature
    made: Any = dataclass(init=False, repr=False, eq=False, slots=True)(cls)
    if hasattr(made, "__post_init__") or any(each.kw_only or not each.init for each in fields(made)):
        raise TypeError(f"{cls.__name__} needs dataclass itself")
    compared = attrgetter("__class__", *(each.name for each in fields(made) if each.compare))

    def first(self: object, /, *values: object, **named: object) -> None:
        made.__init__ = _compile_init(made)
        made.__init__(self, *values, **named)

    def equal(self: object, other: object) -> bool:
        if other.__class__ is not self.__class__:
            return NotImplemented
        return self is other or compared(self) == compared(other)

    def hashed(self: object) -> int:
        return hash(compared(self))

    methods = {"init": first, "eq": equal, "hash": hashed, "repr": _repr, "reduce": _reduce}
    for name, method in {**methods, "setattr": _refuse, "delattr": _refuse}.items():
        if f"__{name}__" not in vars(made):
            setattr(made, f"__{name}__", method)
    return made


def _compile_init(cls: Any) -> Callable[..., None]:
    scope: dict[str, Any] = {"__missing": MISSING}
    parameters, lines = ["self"], ["pass"]
    for each in fields(cls):
        name = value = each.name
        scope |= {f"__set_{name}": getattr(cls, name).__set__, f"__default_{name}": each.default}
        if each.default_factory is not MISSING:
            scope[f"__make_{name}"] = each.default_factory
            value = f"__make_{name}() if {name} is __missing else {name}"
        required = each.default is MISSING and each.default_factory is MISSING
        parameters.append(name if required else f"{name}=__default_{name}")
        lines.append(f"__set_{name}(self, {value})")
    exec(f"def __init__({', '.join(parameters)}): {'; '.join(lines)}", scope)  # noqa: S102  # names of fields only
    scope["__init__"].__qualname__ = f"{cls.__qualname__}.__init__"
    return scope["__init__"]


def _repr(self: Any) -> str:
    shown = ", ".join(f"{each.name}={getattr(self, each.name)!r}" for each in fields(self) if each.repr)
    return f"{self.__class__.__qualname__}({shown})"


def _reduce(self: Any) -> tuple[object, tuple[object, ...]]:
    return self.__class__, tuple(getattr(self, each.name) for each in fields(self))


def _refuse(_self: object, name: str, _value: object = None) -> NoReturn:
    raise FrozenInstanceError(f"cannot change field {name!r}")
