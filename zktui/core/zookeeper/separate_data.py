"""Warnings about standalone servers whose data is separate from that of their fellow members."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.util.text import join_names


def find_separate_servers(members: Sequence[Member]) -> QuorumReason | None:
    """Return a reason if several members are standalone and no membership makes them an ensemble."""
    active = (member for member in members if not (member.pod.is_terminating or member.pod.is_finished))
    names = [m.pod.name for m in active if m.role is ServerMode.STANDALONE and not m.report.separate]
    return QuorumReason(QuorumCause.SEPARATE_SERVERS, tuple(names)) if len(names) > 1 else None


def describe_separate_servers(members: Sequence[Member]) -> str:
    return reason.describe() if (reason := find_separate_servers(members)) else ""


def describe_separate_data(members: Sequence[Member]) -> str:
    """Return a warning about every standalone member that has fellow members, or "" if there is none."""
    if warning := describe_separate_servers(members):
        return f"{warning}. Check the server.N lines in zoo.cfg."
    names = [member.pod.name for member in find_standalone_members(members)]
    if not names:
        return ""
    state = "runs in standalone mode and holds" if len(names) == 1 else "run in standalone mode and hold"
    return f"{join_names(names)} {state} separate data (split brain). A restart discards that data, so export it first."
