"""Members that run in standalone mode although their ensemble has other voters (split brain).

Such a server was started before the ensemble grew. It accepts writes that no other member sees, so it counts as a voter
that does not serve. A restart makes it join the ensemble, which discards its data.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec.structs import replace

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, ServerMode


def find_standalone_members(members: Iterable[Member]) -> tuple[Member, ...]:
    """Return the members that hold data separate from their ensemble's. A true single server is not one of them."""
    return tuple(member for member in members if member.report.separate)


def mark_standalone(
    pods: Sequence[Pod], reports: Mapping[str, MemberReport], config: EnsembleConfig | None
) -> Mapping[str, MemberReport]:
    """Return the reports (by pod UID) with `separate` set for each standalone member of a multi-voter ensemble.

    Without a configuration, any other pod counts as another voter. The exception is several standalone servers: nothing
    shows that they are meant to be an ensemble.
    """
    standalone = {pod.uid for pod in pods if pod.uid in reports and reports[pod.uid].mode is ServerMode.STANDALONE}
    if not standalone:
        return reports
    if config is not None:
        separate = len(config.voters) > 1
    else:
        active = {pod.uid for pod in pods if not (pod.is_terminating or pod.is_finished)}
        separate = len(active) > 1 and len(active & standalone) == 1
    return {**reports, **{uid: replace(reports[uid], separate=separate) for uid in standalone}}
