"""Tells an outage that a rollout may repair from an election, in which every member is also down for a moment."""

from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.model.review import Review

OUTAGE_FAULTS = frozenset({HealthFault.NO_QUORUM, HealthFault.UNKNOWN})
"""The codes with which the user accepts that members are replaced without a quorum."""


class OutageWatch:
    """Follows the outage that a review has shown, and that the user has acknowledged, until there is a quorum."""

    def __init__(self, review: Review) -> None:
        is_shown = any(finding.code in OUTAGE_FAULTS for finding in review.findings)
        self.is_ongoing = is_shown and review.options.accepts(HealthFault.NO_QUORUM)
        self._down_since: dict[str, float] = {}
        """By pod UID, the time since which the member has been down without any sign of a quorum."""

    def record(self, snapshot: RolloutSnapshot) -> None:
        if snapshot.quorum.health is QuorumHealth.QUORUM:
            self.is_ongoing = False  # From now on, there is a quorum to lose.

        # A quorum that zktui cannot prove is a quorum all the same.
        may_have_quorum = any(member.role in (ServerMode.LEADER, ServerMode.FOLLOWER) for member in snapshot.members)
        down = [] if may_have_quorum else [member for member in snapshot.members if not is_possibly_serving(member)]
        self._down_since = {member.pod.uid: self._down_since.get(member.pod.uid, snapshot.at) for member in down}

    def get_seconds_to_confirm(self, snapshot: RolloutSnapshot, member: Member) -> float | None:
        """Return how much longer the member must stay down without a quorum, or None if it is in no outage to repair.

        The period is the ensemble's own, so that a short --dwell does not turn an election into an outage.
        """
        since = self._down_since.get(member.pod.uid)
        if since is None or not self.is_ongoing:
            return None
        return max(0.0, since + snapshot.ensemble.stabilization_period - snapshot.at)
