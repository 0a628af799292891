"""Follows one server's roles through its log.

The line that announces a role does not say whether the server went on to serve, nor does the line that ends a role say
how long the server had waited. Other lines do.
"""

import re

from zktui.incident.model import JOIN_KINDS, EventKind, RoleChange
from zktui.incident.signatures import DISCONNECTED_TEXT, FOLLOWER_ERROR_TEXT, OBSERVER_ERROR_TEXT, OBSERVING_TEXT
from zktui.util.structs import replace

MAX_TICK_SECONDS = 10.0
"""A leader steps down at the first tick after it has lost the quorum."""
SAME_EXIT_SECONDS = 1.0
"""The most time between the lines that a server logs for one closed connection."""

_LEADER_SERVES_TEXT = "Have quorum of supporters"
_LEARNER_SERVES_TEXT = "Learner received UPTODATE message"
"""ZooKeeper 3.4 logs nothing when a follower has synced."""
_READ_TIMEOUT_TEXT = "Read timed out"
_WRITE_TIMEOUT_TEXT = "Closing connection to peer due to transaction timeout"
_INIT_LIMIT_TEXT = "Waiting for a quorum of followers"
_HANDLER_ERROR_PATTERN = re.compile(r"exception in LearnerHandler|shutdown while sock still open")
_UNSYNCED_PATTERN = re.compile(r"(?:connectTo|registerWith|syncWith)Leader|Sync state: false")
_HAD_QUORUM_PATTERN = re.compile(r"Not sufficient followers|Only \d+ followers")
_LEADER_HOST_PATTERN = re.compile(r"with address: ([\w-]{1,63})[./]")
_EPOCH_PATTERN = re.compile(
    r"n\.peerEpoch:0x([0-9a-f]{1,8})\b|0x([0-9a-f]{1,8}) \(n\.peerEpoch\)|processed zxid: 0x([0-9a-f]{1,8})0{8}\b"
)


class RoleTracker:
    """Takes the lines of one pod in order. A later line can complete the last of `changes`."""

    def __init__(self, member: str) -> None:
        self.changes: list[RoleChange] = []
        self.epochs: set[int] = set()
        """The epochs that the log mentions, without the 0 of an empty data directory."""
        self.is_observer = False
        self._member = member
        self._changes_before_start = 0
        self._follower_left_at: float | None = None
        self._follower_timed_out_at: float | None = None

    @property
    def current_changes(self) -> list[RoleChange]:
        """The changes since the server last started."""
        return self.changes[self._changes_before_start :]

    def is_echo(self, text: str, timestamp: float) -> bool:
        """Return whether a line reports the loss of the leader that the exception before it has reported."""
        if DISCONNECTED_TEXT not in text or not self.is_last(EventKind.LEADER_LOST):
            return False
        return timestamp - self.changes[-1].timestamp <= SAME_EXIT_SECONDS

    def add_change(self, kind: EventKind, text: str, timestamp: float) -> None:
        change = RoleChange(timestamp, kind, self._member)
        if kind is EventKind.STEPPED_DOWN:
            change = self._explain_step_down(change, text)
        elif kind in JOIN_KINDS:
            self.is_observer = OBSERVING_TEXT in text
            self._follower_left_at = None
        elif OBSERVER_ERROR_TEXT in text:
            self.is_observer = True
        self.changes.append(change)

    def note_restart(self) -> None:
        if self._is_leader_waiting():
            self.changes[-1] = replace(self.changes[-1], has_failed=True)
        self._changes_before_start = len(self.changes)

    def note_sync(self, timestamp: float) -> None:
        if self.is_last(EventKind.FOLLOWS):
            self.changes[-1] = replace(self.changes[-1], sync_began_at=timestamp)

    def read_details(self, text: str, warning: str, timestamp: float) -> None:
        """Take a line of which `has_details` is true. `warning` is the message of the warning that it belongs to."""
        if FOLLOWER_ERROR_TEXT in warning or OBSERVER_ERROR_TEXT in warning or DISCONNECTED_TEXT in text:
            self._explain_lost_leader(text)
        elif _LEADER_SERVES_TEXT in text:
            self._confirm(EventKind.LEADS, timestamp)
        elif _LEARNER_SERVES_TEXT in text:
            self._confirm(EventKind.FOLLOWS, timestamp)
        elif "GOODBYE" in text:
            self._follower_left_at = timestamp
        elif _WRITE_TIMEOUT_TEXT in text or (_READ_TIMEOUT_TEXT in text and _HANDLER_ERROR_PATTERN.search(warning)):
            self._follower_timed_out_at = timestamp

        if (match := _EPOCH_PATTERN.search(text)) is not None and (epoch := int(match[match.lastindex or 0], 16)):
            self.epochs.add(epoch)

    def is_last(self, kind: EventKind) -> bool:
        return bool(self.changes) and self.changes[-1].kind is kind

    def _is_leader_waiting(self) -> bool:
        return self.is_last(EventKind.LEADS) and self.changes[-1].effective_at is None

    def _confirm(self, kind: EventKind, timestamp: float) -> None:
        if self.is_last(kind) and self.changes[-1].effective_at is None:
            self.changes[-1] = replace(self.changes[-1], effective_at=timestamp)

    def _explain_lost_leader(self, text: str) -> None:
        if not self.is_last(EventKind.LEADER_LOST):
            return
        loss = self.changes.pop()
        if _READ_TIMEOUT_TEXT in text:
            loss = replace(loss, has_timed_out=True)
        if (match := _LEADER_HOST_PATTERN.search(text)) is not None:
            loss = replace(loss, leader=match[1])
        if _UNSYNCED_PATTERN.search(text):
            loss = replace(loss, has_failed=True)
            if self.is_last(EventKind.FOLLOWS):
                self.changes[-1] = replace(self.changes[-1], has_failed=True)
        self.changes.append(loss)

    def _explain_step_down(self, change: RoleChange, text: str) -> RoleChange:
        if self._is_leader_waiting() and not _HAD_QUORUM_PATTERN.search(text):
            self.changes[-1] = replace(self.changes[-1], has_failed=True)
            return replace(change, has_failed=True, has_passed_init_limit=_INIT_LIMIT_TEXT in text)

        left_at = self._follower_left_at
        if left_at is None or change.timestamp - left_at > MAX_TICK_SECONDS:
            return change
        timed_out_at = self._follower_timed_out_at
        has_timed_out = timed_out_at is not None and left_at - timed_out_at <= SAME_EXIT_SECONDS
        return replace(change, effective_at=left_at, has_timed_out=has_timed_out)


def has_details(text: str) -> bool:
    """Return whether a line may matter to `read_details`. This runs for every line, so it only looks for substrings."""
    return (
        "WithLeader" in text
        or "connectToLeader" in text
        or "peerEpoch" in text
        or "GOODBYE" in text
        or _READ_TIMEOUT_TEXT in text
        or _WRITE_TIMEOUT_TEXT in text
        or _LEADER_SERVES_TEXT in text
        or _LEARNER_SERVES_TEXT in text
        or DISCONNECTED_TEXT in text
    )
