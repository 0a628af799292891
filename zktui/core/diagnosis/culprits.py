"""The known causes of a lost quorum. One of them decides the headline and the next step."""

from collections.abc import Iterable

from msgspec import Struct

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_faults import MemberFault, explain_member
from zktui.core.diagnosis.member_state import DownState, find_down_state
from zktui.core.diagnosis.problem import Cause
from zktui.core.diagnosis.repetitions import describe_members, identify_reason, join_causes, share_quote
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.types import Member

_SELF_EXPLANATORY_STATES = (DownState.NODE_DOWN, DownState.CORDONED, DownState.NO_CONTACT)


class Culprit(Struct, frozen=True, kw_only=True):
    cause: Cause
    members: tuple[str, ...]
    """The members that fail for this cause."""
    clause: str | None = None
    """Their names and their state, unless the cause says enough."""
    quote: LogQuote | None = None

    def describe(self) -> str:
        return self.cause.text if self.clause is None else f"{self.clause}: {self.cause.text}"


class VoterFaults:
    """The voters that do not serve for a known cause, by name."""

    def __init__(self, voters: Iterable[Member], facts: Facts) -> None:
        self._faults: dict[str, MemberFault] = {}
        for member in voters:
            state = find_down_state(member, facts)
            if state is None or state in _SELF_EXPLANATORY_STATES:
                continue
            fault = explain_member(member, state, facts)
            if fault.cause is not None:
                self._faults[member.pod.name] = fault

    def has_cause(self, name: str) -> bool:
        return name in self._faults

    def has_root_cause(self, name: str) -> bool:
        return name in self._faults and self._faults[name].has_root_cause

    def build_culprit(self, name: str) -> Culprit:
        """Return the cause of the named voter, together with the others that share it."""
        fault = self._faults[name]
        reason = identify_reason(fault.cause, fault.quote)
        alike = {name: fault}
        for other_name, other in self._faults.items():
            if identify_reason(other.cause, other.quote) == reason:
                alike[other_name] = other

        causes = {member: own.cause for member, own in alike.items() if own.cause is not None}
        return Culprit(
            cause=join_causes(causes),
            members=tuple(alike),
            clause=describe_members(list(alike), (own.predicate for own in alike.values())),
            quote=share_quote(fault.quote, list(alike)),
        )
