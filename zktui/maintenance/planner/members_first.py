"""Says what the run will do about pods that may be able to leave a node only after its members."""

from collections.abc import Iterator

from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_single_pod_budget
from zktui.maintenance.model.keeper import is_keeper
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, NodePlan
from zktui.maintenance.model.single_pod_budgets import (
    MEMBER_FIRST_CODE,
    MEMBER_NEEDS_NODE_CODE,
    MEMBERS_FIRST_AFTER,
    STRANDED_TIMEOUT,
)
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.unknown_servers import find_server_evidence
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods
from zktui.util.text import format_age, summarize_names


def list_pods_after_members(snapshot: ClusterSnapshot, node: NodePlan, options: Options) -> list[Pod]:
    """Return the pods that the node's members will not wait for, if their PDBs stay as they are."""
    if not node.members or 0 < options.timeout <= MEMBERS_FIRST_AFTER:
        return []

    evicted = {other.pod.uid for other in node.others if other.action is DrainAction.EVICT}
    pods: list[Pod] = []
    for pod in snapshot.pods_by_node.get(node.name, Observation[Pods]()).value or ():
        budget = find_single_pod_budget(pod, snapshot.get_budgets(pod.namespace).value or ())
        is_server = bool(find_server_evidence(pod)) or is_keeper(pod)
        if pod.uid in evicted and budget is not None and not is_server:
            pods.append(pod)
    return pods


def explain_members_first(snapshot: ClusterSnapshot, node: NodePlan, options: Options) -> Iterator[Finding]:
    pods = list_pods_after_members(snapshot, node, options)
    if not pods:
        return

    names = summarize_names((pod.key.qualified_name for pod in pods), limit=2)
    condition = f"If nothing but {names} holds up {node.name} for {format_age(MEMBERS_FIRST_AFTER)}"
    stranded = [member.pod.name for member in node.members if member.placement.needs_uncordon]
    if stranded and node.was_cordoned:
        text = (
            f"{condition}, the run stops and leaves {summarize_names(stranded)} running. No other node has room, and "
            "zktui cannot give back a node that it has not cordoned"
        )
        remedy = f"if nobody is working on {node.name}, uncordon it before the run"
        yield Finding(FindingLevel.WARN, text, remedy, MEMBER_NEEDS_NODE_CODE)
        return

    members = summarize_names(member.pod.name for member in node.members)
    text = f"{condition}, the run evicts {members} first. A storage pod may need that"
    if stranded:
        timeout = " or at --timeout" if options.timeout > 0 else ""
        text += (
            f". If the drain is still refused {format_age(STRANDED_TIMEOUT)} later{timeout}, the run uncordons the "
            f"node for {summarize_names(stranded)} and stops"
        )
    yield Finding(FindingLevel.WARN, text, code=MEMBER_FIRST_CODE)
