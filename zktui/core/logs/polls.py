"""Recognizes the events that only log a poll by a probe or by zktui."""

from __future__ import annotations

import re
from collections.abc import Sequence

from zktui.core.logs.events import continues_trace, is_trace_line, starts_trace
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import expand_json, parse_log_line
from zktui.core.zookeeper.own_sessions import mentions_own_session

_NO_SESSION_TEXT = "(no session established for client)"
_NO_DATA_TEXT = "Unable to read additional data from client"
"""With session 0x0, this marks a connection that sent nothing: a port probe, or an unused connection."""
_ZERO_SESSION_PATTERN = re.compile(r"(?:, session =| sessionid) 0x0\b")
_CHALLENGE_TEXT = "Exception reading or writing challenge"
_EOF_TEXT = "java.io.EOFException"
"""With `_CHALLENGE_TEXT`, this marks an empty connection to the election port, as `peer_connections` makes."""
_HANDSHAKE_TEXT = "Unsuccessful handshake with session 0x0"
"""Marks a TCP probe of the TLS port, or zktui's read of its certificate. A real failure logs its reason too."""
_TRACE_HEAD_PATTERN = re.compile(
    rf"{_CHALLENGE_TEXT}|Unexpected exception|caught end of stream exception|[Cc]lose of session 0x"
)
"""Matches the messages whose exception, in the next line, may belong to a poll."""
_QUERY_PATTERN = re.compile(r"running stat$|The list of (?:known|enabled) four|This ZooKeeper instance is not current")
"""Matches what the AdminServer logs for a query, and what a server logs for its first four-letter word."""


def is_poll(text: str) -> bool:
    """Return whether a line only logs a four-letter word, an empty connection or a session's bookkeeping.

    Readiness probes and monitors, including zktui, cause such lines every second (NettyServerCnxn and NIOServerCnxn,
    "Processing srvr command from /10.2.0.7:51788"). ZooKeeper 3.4 also logs the opening and closing of each query's
    connection. Hiding those loses no client address, because a client's session line includes it.
    """
    if text[:1] == "{":  # saves a call for each line of the other layouts
        text = expand_json(text)
    if " command" in text or "running stat" in text:
        if " command from /" in text:
            return "Processing " in text
        if _QUERY_PATTERN.match(parse_log_line(text).message):
            return True
    if " socket connection f" in text and ("Accepted socket connection from /" in text or _NO_SESSION_TEXT in text):
        return True
    if (_NO_DATA_TEXT in text and _ZERO_SESSION_PATTERN.search(text)) or mentions_own_session(text):
        return not is_trace_line(text)  # An exception is hidden only together with its message.
    return (_CHALLENGE_TEXT in text and _EOF_TEXT in text) or _HANDSHAKE_TEXT in text or is_bookkeeping(text)


def is_bookkeeping(text: str) -> bool:
    """Return whether a line has only the id of a session that begins or ends. Every zktui command leaves several."""
    return "ing global " in text and ("Committing global session 0x" in text or "Submitting global closeSess" in text)


def may_start_poll_trace(text: str) -> bool:
    """Return whether the line that follows this one decides if both are hidden."""
    is_candidate = "xception" in text or "lose of session" in text  # many times faster than the pattern
    return is_candidate and _TRACE_HEAD_PATTERN.search(text) is not None


def _is_poll_exception(message: str, exception: str) -> bool:
    if _CHALLENGE_TEXT in message:
        return exception.startswith(_EOF_TEXT)
    if _NO_DATA_TEXT in exception and starts_trace(exception):
        return _ZERO_SESSION_PATTERN.search(exception) is not None or mentions_own_session(exception)
    return starts_trace(exception) and mentions_own_session(message)


class PollTraceFinder:
    """Finds the polls that are logged with a stack trace. Only the second line tells them from real failures."""

    def __init__(self) -> None:
        self._heads: dict[str, tuple[int, str]] = {}
        """The number and the text of each pod's latest line, by pod UID, if it may start such a trace."""
        self._in_trace: set[str] = set()
        """The UIDs of the pods whose latest line belongs to such a trace."""

    def find(self, lines: Sequence[LogLine], first_number: int) -> set[int]:
        """Return the line numbers of such polls in the next batch, including first lines from an earlier batch."""
        found = set[int]()
        is_idle = not self._in_trace and not self._heads
        if is_idle and not [line for line in lines if "xception" in line.text]:
            return found

        for number, line in enumerate(lines, first_number):
            head_number, message = self._heads.pop(line.uid, (0, ""))
            if message and _is_poll_exception(message, line.text):
                found |= {head_number, number}
                self._in_trace.add(line.uid)
            elif line.uid in self._in_trace and continues_trace(line.text):
                found.add(number)
            else:
                self._in_trace.discard(line.uid)
                if may_start_poll_trace(line.text):
                    self._heads[line.uid] = (number, line.text)
        return found

    def drop(self, lines: Sequence[LogLine]) -> Sequence[LogLine]:
        """Return the next batch without such polls. An event whose first line was already returned stays whole."""
        self._heads.clear()
        found = self.find(lines, 0)
        return [line for index, line in enumerate(lines) if index not in found] if found else lines


def drop_polls(lines: Sequence[LogLine]) -> list[LogLine]:
    return [line for line in PollTraceFinder().drop(lines) if not is_poll(line.text)]
