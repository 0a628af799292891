"""What an ensemble's configuration says about its quorum, as far as the timeline needs it."""

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.types import Member, ServerMode, ServerRole


def list_observers(view: EnsembleView) -> set[str]:
    return {member.pod.name for member in view.members if _is_observer(member)}


def _is_observer(member: Member) -> bool:
    is_listed = member.server is not None and member.server.role is ServerRole.OBSERVER
    return is_listed or member.role is ServerMode.OBSERVER


def count_voters(view: EnsembleView) -> int:
    names = {member.pod.name for member in view.members}
    return view.quorum.voters or len(names - list_observers(view))


def get_sync_timeout(view: EnsembleView) -> float | None:
    """Return syncLimit × tickTime in seconds, unless either setting would have to be assumed."""
    reported = view.config.timing if view.config is not None else None
    for timing in (reported, view.ensemble.declared_timing):
        if timing is not None and timing.has_stabilization_period:
            return timing.stabilization_period
    return None
