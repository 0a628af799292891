"""The one judge of whether an ensemble is healthy: it has a quorum, and every member is up and Ready."""

import enum
from collections.abc import Sequence

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import Ensemble, Member


class HealthFault(enum.StrEnum):
    """Why an ensemble is not healthy. The values are the codes of the findings."""

    UNKNOWN = "quorum-unknown"
    NO_QUORUM = "no-quorum"
    DEGRADED = "degraded"


def is_member_healthy(member: Member) -> bool:
    return member.pod.ready and member.report.has_serving_role and not member.pod.is_terminating


def count_missing_pods(ensemble: Ensemble, members: Sequence[Member]) -> int:
    return max(0, ensemble.statefulset.replicas - len(members)) if ensemble.is_statefulset else 0


def judge_health(ensemble: Ensemble, members: Sequence[Member], quorum: QuorumStatus) -> HealthFault | None:
    if quorum.health is QuorumHealth.UNKNOWN:
        return HealthFault.UNKNOWN
    if quorum.health is QuorumHealth.NO_QUORUM:
        return HealthFault.NO_QUORUM
    is_whole = quorum.is_fully_serving and not count_missing_pods(ensemble, members)
    return None if is_whole and all(map(is_member_healthy, members)) else HealthFault.DEGRADED
