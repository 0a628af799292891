"""The node checks other than `workloads`, as pure functions of a snapshot.

The rule: what was healthy before a node was cordoned must be healthy again before the run goes on. What was already
broken never blocks, except on the control plane. A failed read leaves a check unmet, unless it can never succeed. Each
`check_*` function returns None if the snapshot's scope lacks what the check needs.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from zktui.core.kube.objects import Node, PersistentVolume, Pod
from zktui.maintenance.gates.foreign_disruptions import DISRUPTION_TAINTS
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckResult, CheckStatus, PoolRecord
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, OwnerKey, Pods
from zktui.maintenance.snapshot.scheduling_state import build_scheduling_state
from zktui.util.text import format_count, summarize_names

CONTROL_PLANE_LABELS = tuple(f"node-role.kubernetes.io/{role}" for role in ("control-plane", "master", "etcd"))
POOL_LABELS = (
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/agentpool",
    "agentpool",
    "kops.k8s.io/instancegroup",
)
KARPENTER_LABEL = "karpenter.sh/nodepool"
"""Karpenter adds a node only for pods that need one, so a deleted node may never be replaced."""
_LIFECYCLE_TAINT_PREFIXES = ("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/")
MAX_NAMED_PROBLEMS = 3
MAX_MESSAGE_LENGTH = 200
NOT_RECORDED = "nothing was recorded before the drain"


def build_result(check: NodeCheck, problems: Sequence[str], success: str) -> CheckResult:
    """Return the result that names the first problems, or that says `success` if there are none."""
    if not problems:
        return CheckResult(check, CheckStatus.PASSED, success)
    more = [f"and {hidden} more"] if (hidden := len(problems[MAX_NAMED_PROBLEMS:])) else []
    return CheckResult(check, CheckStatus.UNMET, "; ".join([*problems[:MAX_NAMED_PROBLEMS], *more]))


def is_up(pod: Pod) -> bool:
    return pod.ready and not pod.is_terminating


def describe_unready(pod: Pod) -> str:
    """Return a clause on a pod that is not up, with the reason that kubectl would show."""
    reason = "its readiness check does not pass" if pod.status == "Running" else pod.status
    message = f": {pod.message[:MAX_MESSAGE_LENGTH].rstrip('. ')}" if pod.message else ""
    return f"pod {pod.namespace}/{pod.name} is not Ready ({reason}{message})"


# --- control-plane ----------------------------------------------------------------------------------------------------


def is_control_plane(node: Node) -> bool:
    return any(label in node.labels for label in CONTROL_PLANE_LABELS)


def list_control_plane(snapshot: ClusterSnapshot) -> list[Node]:
    return [node for node in snapshot.nodes.value or () if is_control_plane(node)]


def check_control_plane(snapshot: ClusterSnapshot, name: str) -> CheckResult | None:
    """Require every control-plane node other than this one, and each of its static pods, to be Ready."""
    problems = [snapshot.nodes.reason] if snapshot.nodes.value is None else []
    others = [node for node in list_control_plane(snapshot) if node.name != name]
    for node in others:
        pods = snapshot.pods_by_node.get(node.name)
        if pods is None:
            return None
        if node.ready is not True:
            problems.append(f"control-plane node {node.name} is NotReady")
        elif pods.value is None:
            problems.append(pods.reason)
        else:
            static = (pod for pod in pods.value if pod.mirror and pod.phase != "Succeeded")
            problems += [f"static {describe_unready(pod)}" for pod in static if not is_up(pod)]
    success = "the other control-plane nodes are Ready" if others else "there is no other control-plane node"
    return build_result(NodeCheck.CONTROL_PLANE, problems, success)


# --- volumes ----------------------------------------------------------------------------------------------------------


def list_volume_users(node: Node, pods: Pods) -> list[Pod]:
    """Return the pods on a drained node that could explain a volume that is still in use."""
    return [p for p in pods if node.volumes_in_use and p.spec.claims and not p.is_finished and not p.is_terminating]


def check_volumes(snapshot: ClusterSnapshot, node: Node, pods: Pods) -> CheckResult | None:
    """Require that only the pods that stay on the node use a volume.

    Kubernetes waits six minutes before it detaches a volume from a node that has not reported it unmounted.
    """
    users = list_volume_users(node, pods)
    if any(pod.namespace not in snapshot.claims for pod in users):
        return None
    for read in (read for pod in users for read in (snapshot.claims[pod.namespace], snapshot.volumes)):
        if read.value is None:
            return CheckResult(
                NodeCheck.VOLUMES, CheckStatus.NOT_CHECKED if read.denied else CheckStatus.UNMET, read.reason
            )
    by_claim = build_scheduling_state(snapshot).volumes
    staying = {v.name: v for p in users for c in p.spec.claims if (v := by_claim.get((p.namespace, c))) is not None}
    remaining = list(node.volumes_in_use)
    for volume in sorted(staying.values(), key=lambda volume: not volume.handle):
        if own := next((name for name in remaining if _is_attached_as(volume, name)), None):
            remaining.remove(own)
    problems = [f"volume {name.removeprefix('kubernetes.io/csi/')} is still in use" for name in remaining]
    return build_result(NodeCheck.VOLUMES, problems, "no volume of an evicted pod is in use")


def _is_attached_as(volume: PersistentVolume, name: str) -> bool:
    """Return whether `name` can be the volume's. Each driver derives the handle of a legacy volume in its own way."""
    prefix = f"kubernetes.io/csi/{volume.driver}^"
    return name == prefix + volume.handle if volume.handle else name.startswith(prefix)


# --- agents -----------------------------------------------------------------------------------------------------------


def _identify_agent(pod: Pod) -> Agent | None:
    if pod.mirror:
        return Agent(pod.namespace, pod.name, is_static=True)
    return Agent(pod.namespace, pod.owner.name) if pod.owner is not None and pod.owner.kind == "DaemonSet" else None


def _find_agent_pods(agent: Agent, pods: Pods) -> list[Pod]:
    identity = Agent(agent.namespace, agent.name, agent.is_static)
    return [pod for pod in pods if _identify_agent(pod) == identity]


def list_ready_agents(node: Node, pods: Pods) -> tuple[Agent, ...]:
    ready = {agent: pod for pod in pods if is_up(pod) and (agent := _identify_agent(pod)) is not None}
    agents = (replace(a, container_id=pod.container_id, boot_id=node.info.boot_id) for a, pod in ready.items())
    return tuple(sorted(agents, key=lambda agent: (agent.namespace, agent.name)))


def follow_container(agent: Agent, boot_id: str, pods: Pods) -> Agent:
    """Return the agent with the container that has replaced its recorded one during this boot, if any."""
    new = [pod for pod in _find_agent_pods(agent, pods) if is_up(pod)]
    is_replaced = bool(new) and all(pod.container_id != agent.container_id for pod in new)
    return replace(agent, container_id=new[0].container_id, boot_id=boot_id) if is_replaced else agent


def list_bad_conditions(node: Node) -> tuple[str, ...]:
    """Return the true conditions that are known to be bad. Other programs add some that are true on a healthy node."""
    return tuple(name for name in node.pressures if name.endswith("Pressure") or name == "NetworkUnavailable")


def list_absent_daemonsets(baseline: Baseline, pods: Pods) -> list[Agent]:
    return [agent for agent in baseline.agents if not agent.is_static and not _find_agent_pods(agent, pods)]


def check_agents(snapshot: ClusterSnapshot, node: Node, baseline: Baseline) -> CheckResult:
    """Require the agents that were Ready to be Ready again, and the node to have no new bad condition."""
    if baseline.is_missing:
        return CheckResult(NodeCheck.AGENTS, CheckStatus.NOT_CHECKED, NOT_RECORDED)
    pods = snapshot.pods_by_node[node.name]
    problems = [f"the node has {name}" for name in list_bad_conditions(node) if name not in baseline.conditions]
    if pods.value is not None:
        problems += filter(None, (_find_agent_problem(snapshot, node, a, pods.value) for a in baseline.agents))
    elif baseline.agents:
        problems.append(pods.reason)
    success = "its DaemonSet and static pods are Ready again" if baseline.agents else "it had no Ready agent"
    return build_result(NodeCheck.AGENTS, problems, success)


def _find_agent_problem(snapshot: ClusterSnapshot, node: Node, agent: Agent, pods: Pods) -> str:
    own, name = _find_agent_pods(agent, pods), f"{agent.namespace}/{agent.name}"
    if not own:
        exists = snapshot.owners.get(OwnerKey(agent.namespace, "DaemonSet", agent.name))
        if agent.is_static:
            return f"static pod {name} is missing"
        return "" if exists is not None and exists.value is False else f"DaemonSet {name} has no pod on the node"
    # Until the kubelet reports again, the API shows the status from before the reboot.
    old_container = agent.container_id if node.info.boot_id != agent.boot_id else ""
    if any(is_up(pod) and (not old_container or pod.container_id != old_container) for pod in own):
        return ""
    pod = max(own, key=lambda pod: (not pod.is_terminating, pod.created_at or 0.0))
    return f"pod {pod.namespace}/{pod.name} has not restarted since the reboot" if is_up(pod) else describe_unready(pod)


# --- capacity ---------------------------------------------------------------------------------------------------------


def find_pool(node: Node) -> str | None:
    """Return `label=value` for the node's pool, "" if it has none, or None if the node needs no replacement."""
    if KARPENTER_LABEL in node.labels:
        return None
    return next((f"{label}={node.labels[label]}" for label in POOL_LABELS if label in node.labels), "")


def check_capacity(snapshot: ClusterSnapshot, pools: PoolRecord) -> CheckResult:
    """Require a new, Ready and schedulable node for each deleted one, in the same pool if that had one."""
    if not any(pools.deleted.values()):
        return build_result(NodeCheck.CAPACITY, (), "no deleted node needs a replacement")
    if snapshot.nodes.value is None:
        return build_result(NodeCheck.CAPACITY, [snapshot.nodes.reason], "")
    problems: list[str] = []
    for pool, usable, others in _match_replacements(snapshot.nodes.value, pools):
        if len(usable) < pools.deleted[pool]:
            deleted = format_count(pools.deleted[pool], "deleted node")
            states = summarize_names(f"{node.name} {_find_obstacle(node)}" for node in others) if others else ""
            counts = f"{len(usable)} of {deleted}{f' with {pool}' if pool else ''} replaced"
            problems.append(f"{counts} ({states or 'no further node has joined'})")
    return build_result(NodeCheck.CAPACITY, problems, "each deleted node has a new, Ready and schedulable replacement")


def count_replacements(snapshot: ClusterSnapshot, pools: PoolRecord) -> dict[str, int]:
    return {pool: len(usable) for pool, usable, _ in _match_replacements(snapshot.nodes.value or (), pools)}


def _match_replacements(nodes: Sequence[Node], pools: PoolRecord) -> Iterator[tuple[str, list[Node], list[Node]]]:
    """Yield each pool with the new nodes that replace its deleted ones, and its new nodes that cannot take pods."""
    new, used = [node for node in nodes if pools.nodes.is_new(node)], set[str]()
    for pool in sorted(pools.deleted, reverse=True):  # any node can replace one without a pool, so those come last
        label, _, value = pool.partition("=")
        matching = [node for node in new if node.uid not in used and (not pool or node.labels.get(label) == value)]
        usable = [node for node in matching if not _find_obstacle(node)][: pools.deleted[pool]]
        used.update(node.uid for node in usable)
        yield pool, usable, [node for node in matching if _find_obstacle(node)]


def _find_obstacle(node: Node) -> str:
    """Return why a new node cannot take pods yet, or "". A taint that reserves it for certain pods does not count."""
    if node.ready is not True:
        return "is NotReady"
    if node.unschedulable:
        return "is cordoned"
    keys = (taint.key for taint in node.taints if taint.effect != "PreferNoSchedule")
    temporary = (
        key
        for key in keys
        if key.startswith(_LIFECYCLE_TAINT_PREFIXES) or key.endswith("/agent-not-ready") or key in DISRUPTION_TAINTS
    )
    return next((f"has the taint {key}" for key in temporary), "")
