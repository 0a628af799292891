"""Changes to Structs whose field names and types the type checker sees."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Concatenate, Protocol

__all__ = ["replace", "takes_fields_of", "takes_key_and_fields_of"]


class _Struct[**Fields, T](Protocol):
    def __replace__(self, *args: Fields.args, **kwargs: Fields.kwargs) -> T: ...


if TYPE_CHECKING:

    def replace[**Fields, T](struct: _Struct[Fields, T], /, *args: Fields.args, **kwargs: Fields.kwargs) -> T: ...

else:
    from msgspec.structs import replace  # noqa: TID251


def takes_fields_of[**Fields, T](
    _struct: type[_Struct[Fields, object]],
) -> Callable[[Callable[..., T]], Callable[Concatenate[object, Fields], T]]:
    """Declare that the `**fields` of a method are any of this Struct's fields."""
    return lambda method: method


def takes_key_and_fields_of[**Fields, T](
    _struct: type[_Struct[Fields, object]],
) -> Callable[[Callable[..., T]], Callable[Concatenate[object, str, Fields], T]]:
    """Like `takes_fields_of`, for a method whose first argument says which Struct to change."""
    return lambda method: method
