"""Recognizes the events that only log a poll by a probe or by zktui."""

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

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
_REQUEST_TEXT = "Received connection request"
_PLAINTEXT_TEXT = "Accepted plaintext connection"
"""With port unification, this follows `_REQUEST_TEXT`."""
_ADDRESS_PATTERN = re.compile(rf"(?:{_REQUEST_TEXT}|{_PLAINTEXT_TEXT})(?: from)? ([^\s\"]{{0,300}}:\d+)")
_MAX_OPEN_REQUESTS = 16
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


def _has_candidates(lines: Sequence[LogLine]) -> bool:
    """Return whether a batch may begin a poll of several lines. One search of all its text is fastest."""
    text = "\n".join([line.text for line in lines])
    return "xception" in text or mentions_election_request(text)


def mentions_election_request(text: str) -> bool:
    return _REQUEST_TEXT in text or _PLAINTEXT_TEXT in text


class _ElectionRequests:
    """The latest connections to a server's election port, which are logged alike for a peer and for a test.

    A failed challenge names no address. It belongs to the latest connection that has not failed yet.
    """

    def __init__(self) -> None:
        self._line_numbers: dict[str, list[int]] = {}
        """By the address of the other side, oldest first."""

    def add(self, number: int, text: str) -> None:
        match = _ADDRESS_PATTERN.search(expand_json(text))
        if match is None:
            return
        address = match[1]
        if _REQUEST_TEXT in text:
            self._line_numbers.pop(address, None)
            self._line_numbers[address] = [number]
        elif len(self._line_numbers.get(address, ())) == 1:
            self._line_numbers[address].append(number)

        if len(self._line_numbers) > _MAX_OPEN_REQUESTS:
            del self._line_numbers[next(iter(self._line_numbers))]

    def take_latest(self) -> list[int]:
        """Forget the latest connection, and return the numbers of its lines."""
        if not self._line_numbers:
            return []
        _, numbers = self._line_numbers.popitem()
        return numbers


class _TraceHead(NamedTuple):
    """A message whose exception, in the next line, may show it to be a poll."""

    text: str
    numbers: list[int]
    """The numbers of its line, and of the earlier lines about the same connection."""


class PollTraceFinder:
    """Finds the polls that are logged in several lines. Only an exception tells them from real events."""

    def __init__(self) -> None:
        self._heads: dict[str, _TraceHead] = {}
        """Each pod's latest line, by pod UID, if it may start such a trace."""
        self._requests = defaultdict[str, _ElectionRequests](_ElectionRequests)
        self._in_trace: set[str] = set()
        """The UIDs of the pods whose latest line belongs to such a trace."""

    def find(self, lines: Sequence[LogLine], first_number: int) -> set[int]:
        """Return the line numbers of such polls in the next batch, including first lines from an earlier batch."""
        found = set[int]()
        is_idle = not self._in_trace and not self._heads
        if is_idle and not _has_candidates(lines):
            return found

        for number, line in enumerate(lines, first_number):
            head = self._heads.pop(line.uid, None)
            if head is not None and _is_poll_exception(head.text, line.text):
                found |= {*head.numbers, number}
                self._in_trace.add(line.uid)
            elif line.uid in self._in_trace and continues_trace(line.text):
                found.add(number)
            else:
                self._in_trace.discard(line.uid)
                found.update(self._take_message(number, line))
        return found

    def _take_message(self, number: int, line: LogLine) -> Sequence[int]:
        """Remember a line that a later one may show to be a poll. Return the earlier lines that this one does."""
        text = line.text
        if mentions_election_request(text):
            self._requests[line.uid].add(number, text)
        elif may_start_poll_trace(text):
            request = self._requests[line.uid].take_latest() if _CHALLENGE_TEXT in text else []
            self._heads[line.uid] = _TraceHead(text, [*request, number])
            if request and is_poll(text):  # ZooKeeper 3.4 and JSON layouts have the exception in the same line.
                return request
        return ()

    def drop(self, lines: Sequence[LogLine]) -> Sequence[LogLine]:
        """Return the next batch without such polls. An event whose first line was already returned stays whole."""
        self._heads.clear()
        self._requests.clear()
        found = self.find(lines, 0)
        return [line for index, line in enumerate(lines) if index not in found] if found else lines


def drop_polls(lines: Sequence[LogLine]) -> list[LogLine]:
    return [line for line in PollTraceFinder().drop(lines) if not is_poll(line.text)]
