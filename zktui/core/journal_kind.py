"""The kinds of events in the journals of runs and drills. docs/reference/json.md describes each."""

from __future__ import annotations

import enum


class JournalKind(enum.StrEnum):
    """The values are stored in journals and appear in JSON."""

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

    @classmethod
    def parse(cls, value: str) -> JournalKind:
        try:
            return cls(value)
        except ValueError:
            return cls.UNKNOWN
