"""The `capacity` node check: each deleted node has a replacement that can take pods."""

from collections.abc import Callable, Iterator

from msgspec import Struct

from zktui.core.kube.objects import Node
from zktui.maintenance.model.node_checks import Agent, Baseline, NodeCheckResult, PoolRecord, WaitReason
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.rules.agent_check import list_other_daemonsets
from zktui.maintenance.rules.node_checks import build_result
from zktui.safety.gates.autoscalers import find_pool
from zktui.safety.gates.foreign_disruptions import is_lifecycle_taint
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Pods
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names

MAX_CANDIDATES = 8
"""The most new nodes whose pods are read."""

AgentCheck = Callable[[Node], str]
"""Returns what is wrong with the agents of a new node, or ""."""


class _Match(Struct, frozen=True):
    """The new nodes of one pool."""

    pool: str
    replacements: list[Node]
    obstacles: list[str]
    """A clause on each new node that cannot be a replacement."""


def check_capacity(snapshot: ClusterSnapshot, pools: PoolRecord, check_agents: AgentCheck) -> NodeCheckResult:
    """Require a new, healthy and schedulable node for each deleted one, in the same pool if that had one."""
    if not any(pools.deleted.values()):
        return build_result(NodeCheck.CAPACITY, problems=(), success="")
    if snapshot.nodes.value is None:
        return build_result(NodeCheck.CAPACITY, [WaitReason(snapshot.nodes.reason)], success="")

    problems: list[WaitReason] = []
    for match in _match_replacements(snapshot, pools, check_agents):
        if len(match.replacements) < pools.deleted[match.pool]:
            deleted = format_count(pools.deleted[match.pool], "deleted node")
            pool_note = f" with {match.pool}" if match.pool else ""
            counts = f"{len(match.replacements)} of {deleted}{pool_note} replaced"
            states = summarize_names(match.obstacles) if match.obstacles else "no further node has joined"
            problems.append(WaitReason(counts, states))
    return build_result(NodeCheck.CAPACITY, problems, "each deleted node has a new, Ready and schedulable replacement")


def accept_replacements(snapshot: ClusterSnapshot, pools: PoolRecord, check_agents: AgentCheck) -> PoolRecord:
    """Return the record in which today's replacements are all that is owed, and their agents are not read again."""
    matches = list(_match_replacements(snapshot, pools, check_agents))
    accepted = pools.accept(node for match in matches for node in match.replacements)
    return replace(accepted, deleted={match.pool: len(match.replacements) for match in matches})


def list_candidates(snapshot: ClusterSnapshot, pools: PoolRecord) -> list[Node]:
    """Return the newest nodes that could be replacements, and whose agents have yet to be checked."""

    def could_replace_a_node(node: Node) -> bool:
        return any(_is_in(node, pool) and not _find_obstacle(node, pool, pools) for pool in pools.deleted)

    unchecked = [node for node in _list_new_nodes(snapshot, pools) if not pools.has_accepted(node)]
    newest_first = sorted(filter(could_replace_a_node, unchecked), key=lambda node: -(node.created_at or 0.0))
    return newest_first[:MAX_CANDIDATES]


def _list_new_nodes(snapshot: ClusterSnapshot, pools: PoolRecord) -> list[Node]:
    return [node for node in snapshot.nodes.value or () if pools.nodes.is_new(node)]


def list_expected_agents(deleted: Baseline, pods: Pods) -> list[Agent]:
    """Return the DaemonSets that must work on a replacement with these pods, if they want a pod there.

    A new node of the same name can inherit the old pods and their status, as after a reboot.
    """
    healthy = [agent for agent in deleted.agents if not agent.is_static]
    if deleted.broken is None:
        return healthy
    return [*healthy, *list_other_daemonsets(pods, known=(*healthy, *deleted.broken))]


def _match_replacements(snapshot: ClusterSnapshot, pools: PoolRecord, check_agents: AgentCheck) -> Iterator[_Match]:
    """Assign each new node to at most one pool, starting with the nodes that were accepted before."""
    unassigned = sorted(_list_new_nodes(snapshot, pools), key=lambda node: not pools.has_accepted(node))
    for pool in sorted(pools.deleted, reverse=True):  # any node can replace one without a pool, so those come last
        match = _Match(pool, replacements=[], obstacles=[])
        pool_nodes = [node for node in unassigned if _is_in(node, pool)]
        for node in pool_nodes:
            if obstacle := _find_obstacle(node, pool, pools):
                match.obstacles.append(f"{node.name} {obstacle}")
            elif not pools.has_accepted(node) and (problem := check_agents(node)):
                match.obstacles.append(f"{node.name}: {problem}")
            elif len(match.replacements) < pools.deleted[pool]:
                match.replacements.append(node)
                unassigned.remove(node)
        yield match


def _is_in(node: Node, pool: str) -> bool:
    label, _, value = pool.partition("=")
    return not pool or node.labels.get(label) == value


def _find_obstacle(node: Node, pool: str, pools: PoolRecord) -> str:
    """Return why a new node cannot take the pods of the pool's deleted nodes yet, or ""."""
    if node.ready is not True:
        return "is NotReady"
    if node.unschedulable:
        return "is cordoned"

    is_twin = pool or find_pool(node) == ""
    permanent = pools.taints.get(pool) if is_twin else None
    keys = (taint.key for taint in node.taints if taint.effect != "PreferNoSchedule")
    return next((f"has the taint {key}" for key in keys if _is_temporary(key, permanent)), "")


def _is_temporary(key: str, permanent: frozenset[str] | None) -> bool:
    """Return whether a new node is expected to lose this taint.

    `permanent` has the taints of the node's deleted twins. Without one, only the name of a taint can tell.
    """
    if permanent is not None:
        return is_lifecycle_taint(key) or key not in permanent
    return is_lifecycle_taint(key) or key.startswith("node.kubernetes.io/") or key.endswith("/agent-not-ready")
