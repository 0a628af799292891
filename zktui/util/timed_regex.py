"""Compiles a user's regular expression with the `regex` package, whose searches take a timeout.

Some expressions need time that doubles with each character of the text, and Python's `re` cannot be interrupted.
"""

from typing import Protocol, cast

lazy import regex

from zktui.util.errors import UsageError


class Match(Protocol):
    def span(self) -> tuple[int, int]: ...


class TimedRegex[Text](Protocol):
    def search(self, string: Text, pos: int = 0, *, timeout: float) -> Match | None:
        """Return the first match at or after `pos`. Raises TimeoutError after `timeout` seconds."""
        ...


def compile_regex[Text: (str, bytes)](
    pattern: Text, hint: str, *, ignore_case: bool, full_case: bool = False
) -> TimedRegex[Text]:
    """Compile `pattern` so that ^ and $ match at each line. Raises UsageError, with `hint`, if it is invalid.

    With `full_case`, ignoring case also equates one character with several, such as ß with SS.
    """
    flags = regex.MULTILINE
    if ignore_case:
        flags |= regex.IGNORECASE
    if full_case:
        flags |= regex.FULLCASE
    try:
        compiled = regex.compile(pattern, flags)
    except (regex.error, RecursionError, OverflowError, MemoryError, ValueError) as error:
        text = pattern.decode("utf-8", "replace") if isinstance(pattern, bytes) else pattern
        raise UsageError(f"{text!r} is not a valid regular expression: {error}.", hint) from None
    return cast("TimedRegex[Text]", compiled)
