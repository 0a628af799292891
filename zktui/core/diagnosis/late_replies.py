"""Separates a lost quorum from polls that only timed out.

Gates treat a member that misses its deadline as down, which is the safe side. Reports and logs must not, because the
member may have served its clients all along.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from zktui.core.zookeeper.quorum import QuorumHealth, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode
from zktui.util.text import join_names

MIN_TIMEOUT_DURATION = 1.2
"""A poll that failed after this many seconds timed out. One that failed sooner was refused, or its pod is down."""


def list_late_members(members: Sequence[Member], config: EnsembleConfig | None, now: float) -> list[str]:
    """Return the pods whose polls timed out, if the ensemble may have a quorum with them. Otherwise return none."""
    timed_out = [
        m for m in members if m.report.mode is ServerMode.UNREACHABLE and m.report.duration >= MIN_TIMEOUT_DURATION
    ]
    late = {m.pod.uid: m.pod.name for m in timed_out if not m.pod.is_terminating}
    unknown = [
        replace(m, report=replace(m.report, mode=ServerMode.UNKNOWN)) if m.pod.uid in late else m for m in members
    ]
    return [*late.values()] if evaluate_quorum(unknown, config, now).health is not QuorumHealth.NO_QUORUM else []


def describe_late_members(names: Sequence[str]) -> str:
    """Return the message that replaces "no quorum" when only timeouts suggest it."""
    return f"quorum unconfirmed: requests timed out for {join_names(names)}"
