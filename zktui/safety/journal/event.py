"""The events of a journal."""

import enum
from collections.abc import Mapping

from msgspec import Struct

JsonValue = str | int | float | bool | None | list["JsonValue"] | dict[str, "JsonValue"]


class JournalKind(enum.StrEnum):
    """The kinds of events in journals. The values are stored, and docs/reference/json.md describes each."""

    PLAN = "plan"
    ACQUIRE = "claim"
    RENEW = "renew"
    RELEASE = "release"
    CORDON = "cordon"
    UNCORDON = "uncordon"
    GATE = "gate"
    OVERRIDE = "override"
    EVICT = "evict"
    REPLY = "reply"
    DELETED = "gone"
    SCHEDULED = "placed"
    REJOINED = "rejoined"
    DRAINED = "drained"
    HOLD = "hold"
    VERIFIED = "verified"
    EXEC = "exec"
    EXEC_END = "exec-end"
    WORK = "work"
    NODE = "node"
    CHECK = "check"
    QUORUM = "quorum"
    POLL = "poll"
    BUDGET = "budget"
    SESSIONS = "sessions"
    PAUSE = "pause"
    RESUME = "resume"
    SKIP = "skip"
    NOTE = "note"
    REMEDIATE = "act"
    TOTALS = "proof"
    DONE = "done"
    FAILED = "failed"
    ABORT = "abort"

    # Only drills write these.
    DRILL = "drill"
    WAIT = "wait"
    KILL = "kill"
    STOPPED = "stopped"
    ELECTED = "elected"
    RESTARTED = "restarted"
    READY = "ready"
    TEST_ZNODE = "mark"
    DELETE = "delete"
    CREATE = "create"
    RECREATED = "applied"
    ALL_UP = "whole"
    DATA = "data"
    CLEARED = "cleared"
    FINISH = "finish"
    RESULT = "result"
    REFUSED = "refused"

    UNKNOWN = "unknown"
    """Stands for any other kind that is read, such as one of a later release. It is never written."""


_POLL_KINDS = (JournalKind.RENEW, JournalKind.POLL)


class JournalEvent(Struct, frozen=True):
    """One line of the journal. It is appended before the effect that it announces is carried out."""

    seq: int
    timestamp: float
    kind: JournalKind
    text: str
    """A line for people. Its wording changes between releases, so programs use `kind`, `code` and `data`."""
    node: str = ""
    pod: str = ""
    uid: str = ""
    data: Mapping[str, JsonValue] = {}
    is_routine: bool = False
    """Whether it is a wait or an ordinary step between two results."""
    version: int | None = None
    """The format of the journal file that begins with this event."""

    def is_shown(self, *, verbose: bool) -> bool:
        """Return whether a run's progress lists the event. Polls and checks of nothing are only for programs."""
        if not self.is_routine:
            return True
        has_checked_nothing = self.data.get("detail") == ""
        return verbose and self.kind not in _POLL_KINDS and not has_checked_nothing

    @property
    def is_outcome(self) -> bool:
        """Whether the text is the outcome of a run that has ended or is left unattended."""
        return "cordoned" in self.data

    @property
    def code(self) -> str:
        """What the event reports, where `kind` is too general. Empty if none is recorded."""
        code = self.data.get("code")
        return code if isinstance(code, str) else ""
