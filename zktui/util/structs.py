"""Changes to Structs whose field names and types the type checker sees.

Pyright derives the signature of `__replace__` from a Struct's fields only for Python 3.13 and later, so `make lint`
also runs it for that version.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Concatenate, ParamSpec, Protocol, TypeVar

__all__ = ["replace", "takes_fields_of", "takes_key_and_fields_of"]

Fields = ParamSpec("Fields")
T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class _Struct(Protocol[Fields, T_co]):
    def __replace__(self, *args: Fields.args, **kwargs: Fields.kwargs) -> T_co: ...


if TYPE_CHECKING:

    def replace(struct: _Struct[Fields, T], /, *args: Fields.args, **kwargs: Fields.kwargs) -> T: ...

else:
    from msgspec.structs import replace  # noqa: TID251


def takes_fields_of(
    _struct: type[_Struct[Fields, object]],
) -> Callable[[Callable[..., T]], Callable[Concatenate[object, Fields], T]]:
    """Declare that the `**fields` of a method are any of this Struct's fields."""
    return lambda method: method


def takes_key_and_fields_of(
    _struct: type[_Struct[Fields, object]],
) -> Callable[[Callable[..., T]], Callable[Concatenate[object, str, Fields], T]]:
    """Like `takes_fields_of`, for a method whose first argument says which Struct to change."""
    return lambda method: method
