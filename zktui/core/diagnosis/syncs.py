"""Explains a member that does not serve by its sync with the leader."""

from __future__ import annotations

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Cause
from zktui.core.zookeeper.types import Member


def explain_sync(member: Member, facts: Facts) -> Cause | None:
    return None
