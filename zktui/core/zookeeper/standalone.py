"""Members that run in standalone mode beside other voters (split brain), and the warnings about them.

Such a server was started before the ensemble grew. It accepts writes that no other member sees, so it counts as a voter
that does not serve. A restart makes it join the ensemble, which discards its data.
"""

from collections.abc import Iterable, Mapping, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, ServerMode
from zktui.util.structs import replace
from zktui.util.text import join_names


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
    marked = {uid: replace(reports[uid], separate=separate) for uid in standalone}
    return {**reports, **marked}


def find_separate_servers(members: Sequence[Member]) -> QuorumReason | None:
    """Return a reason if several members are standalone and no membership makes them an ensemble."""
    active = (member for member in members if not (member.pod.is_terminating or member.pod.is_finished))
    names = [m.pod.name for m in active if m.role is ServerMode.STANDALONE and not m.report.separate]
    return QuorumReason(QuorumCause.SEPARATE_SERVERS, tuple(names)) if len(names) > 1 else None


def describe_separate_servers(members: Sequence[Member]) -> str:
    reason = find_separate_servers(members)
    return reason.describe() if reason is not None else ""


def describe_separate_data(members: Sequence[Member]) -> str:
    """Return a warning about every standalone member that has fellow members, or "" if there is none."""
    if warning := describe_separate_servers(members):
        return f"{warning}. Check the server.N lines in zoo.cfg."
    names = [member.pod.name for member in find_standalone_members(members)]
    if not names:
        return ""
    state = "runs in standalone mode and holds" if len(names) == 1 else "run in standalone mode and hold"
    return f"{join_names(names)} {state} separate data (split brain). A restart discards that data, so export it first."
