"""Tracks the ZooKeeper sessions that zktui opened, so that they are not mistaken for client sessions."""

import math
import re
from collections.abc import Callable
from typing import NamedTuple

SESSION_TIMEOUT = 15.0
"""The timeout in seconds that zktui requests for its sessions.

kazoo sends no heartbeat while it reads a reply, so this must cover 12 MB over a slow link.
"""


class AbandonedSession(NamedTuple):
    """A session of zktui that lost its connection without being closed. It expires unless it is resumed."""

    pod_uid: str
    """The member that it was connected to."""
    at: float
    """When the connection was lost, in monotonic seconds."""
    confirmed_at: float | None = None
    """When the last request that got a reply was sent. That is long before `at` if zktui was suspended."""


_ABANDONED: dict[int, AbandonedSession] = {}
_CONNECTED: dict[int, AbandonedSession] = {}
"""Each connected session, as it would be abandoned if it sent nothing more."""
_UNCONFIRMED: dict[object, AbandonedSession] = {}
_SESSIONS: dict[int, int] = {}
"""The `id` of the connection that holds or last held each session."""
_UINT64_MASK = 2**64 - 1
_SESSION_PATTERN = re.compile(r"ession(?:id)?(?::| =)? 0x([0-9a-f]+)")


def register_session(session: int, connection: object = None) -> None:
    """Record a session id that a server assigned to zktui, or that zktui resumed. Safe to call from any thread."""
    _ABANDONED.pop(session, None)
    _SESSIONS[session & _UINT64_MASK] = id(connection)


def confirm_session(session: int, pod_uid: str, sent_at: float) -> None:
    """Record that a server answered a request, which restarted the session's timeout. Safe to call from any thread."""
    _CONNECTED[session] = AbandonedSession(pod_uid, at=sent_at, confirmed_at=sent_at)


def abandon_session(session: int, connection: object, pod_uid: str, now: float) -> None:
    """Record that a connection is lost, unless another has resumed its session. Safe to call from any thread."""
    if _is_held_by(session, connection):
        last = _CONNECTED.get(session)
        _ABANDONED[session] = AbandonedSession(pod_uid, now, last.confirmed_at if last is not None else None)
        _CONNECTED.pop(session, None)


def release_session(session: int, connection: object) -> None:
    """Record that a connection is closed, unless another has resumed its session. Safe to call from any thread."""
    if _is_held_by(session, connection):
        _CONNECTED.pop(session, None)


def _is_held_by(session: int, connection: object) -> bool:
    return _SESSIONS.get(session & _UINT64_MASK) == id(connection)


def get_abandoned_sessions(silent_since: float = -math.inf) -> dict[int, AbandonedSession]:
    """Return the sessions that lost their connection and were not resumed, by id.

    This includes those that still seem connected, but have not reached a server after `silent_since`. A process that
    was suspended can read a server's count of expiries before it notices that its own connections are gone.
    """
    silent = {session: last for session, last in _CONNECTED.copy().items() if last.at <= silent_since}
    return silent | _ABANDONED.copy()


def record_request(pod_uid: str, now: float) -> Callable[[], object]:
    """Record a request for a new session, and return what to call once the server has granted or refused it.

    A server that replies too late has still created the session. zktui never learns its id, and cannot close it.
    """
    key = object()
    _UNCONFIRMED[key] = AbandonedSession(pod_uid, now)
    return lambda: _UNCONFIRMED.pop(key, None)


def list_unconfirmed_sessions() -> list[AbandonedSession]:
    return list(_UNCONFIRMED.copy().values())


def count_own_sessions() -> int:
    """Return how many sessions zktui has asked for, including those that have ended."""
    return len(_SESSIONS) + len(_UNCONFIRMED)


def is_own_session(session: int) -> bool:
    return session & _UINT64_MASK in _SESSIONS


def mentions_own_session(text: str) -> bool:
    """Return whether the first session that a server's log line names is one of zktui's."""
    if not _SESSIONS or (first_id := text.find(" 0x")) < 0:
        return False
    match = _SESSION_PATTERN.search(text, first_id - len("sessionid ="))
    return match is not None and is_own_session(int(match[1], 16))
