"""Select the nodes of a maintenance, by label or because they host an ensemble now or will during the run."""

import asyncio
from collections.abc import Collection, Iterable

from zktui.core.advice import command_hints
from zktui.core.interfaces import Clock, KubeClient, MemberClient, Success, failure_reason
from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.plan import Plan
from zktui.safety.model.errors import NoNodesError
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.collect import read_ensemble_pods, read_snapshot
from zktui.safety.snapshot.scheduling.placement import find_placement, find_unfit_nodes
from zktui.safety.snapshot.scheduling.scheduling_state import build_drain_state
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.natsort import natural_sort_key
from zktui.util.structs import replace
from zktui.util.text import summarize_names


async def select_nodes(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    ensembles: Iterable[Ensemble],
    selector: str,
    *,
    ensemble_nodes: bool,
) -> tuple[str, ...]:
    """Return the sorted names of the nodes that match `selector` or, with `ensemble_nodes`, host a member.

    `selector` uses kubectl's syntax, and an empty one matches no node. Raise `NoNodesError` if either criterion finds
    no node, or if the nodes cannot be read.
    """
    known_ensembles = tuple(ensembles)
    names: set[str] = set()
    if selector:
        names |= await _list_matching_nodes(cluster, selector)
    if ensemble_nodes:
        member_nodes = frozenset(await _list_member_nodes(cluster, known_ensembles))
        scope = SnapshotScope(known_ensembles, tuple(member_nodes), for_gates=True)
        snapshot = await read_snapshot(cluster, members, clock, scope)
        if snapshot.nodes.value is None:
            # Otherwise an empty node that must take a member would be silently left out.
            raise NoNodesError(f"Cannot find the spare nodes. {snapshot.nodes.reason}.", "Select the nodes by name.")
        names |= member_nodes | _find_forced_destinations(snapshot, known_ensembles, member_nodes)
    return tuple(sorted(names, key=natural_sort_key))


def explain_added_nodes(plan: Plan, added: Collection[str]) -> Plan:
    """Say why the plan has nodes without a member that were `added` as nodes of the ensemble."""
    spares = [node.name for node in plan.nodes if node.name in added and node.has_known_pods and not node.members]
    if not spares:
        return plan
    verb = "was" if len(spares) == 1 else "were"
    reason = f"{summarize_names(spares)} {verb} added: a member can move to no other spare node"
    return replace(plan, order_reasons=(reason, *plan.order_reasons))


def _find_forced_destinations(
    snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], member_nodes: frozenset[str]
) -> set[str]:
    """Return the nodes that must take a member when `member_nodes` are drained, because no other node can.

    If such a node were left out, it would end up hosting a member without having been maintained. A member with a
    choice of nodes adds none: the scheduler's choice is unknown, and being a possible host is no reason to drain a
    node.
    """
    names: set[str] = set()
    for pod in snapshot.list_member_pods(ensembles):
        if pod.node in member_nodes and not pod.is_finished:
            names |= _find_sole_destination(pod, snapshot, member_nodes)
    return names


def _find_sole_destination(pod: Pod, snapshot: ClusterSnapshot, member_nodes: frozenset[str]) -> set[str]:
    state = build_drain_state(snapshot, pod.node)
    others = state.nodes.keys() - find_unfit_nodes(pod, state) - member_nodes
    if len(others) != 1:
        return set()
    return others & set(find_placement(pod, state).nodes)


async def _list_matching_nodes(cluster: KubeClient, selector: str) -> set[str]:
    try:
        parsed = parse_selector(selector)
    except ValueError as error:
        command = command_hints.format_kubectl("get", "nodes", "--show-labels")
        raise NoNodesError(f"--selector: {error}.", f"To list the labels: {command}") from error

    reply = await cluster.list_nodes()
    if not isinstance(reply, Success):
        raise NoNodesError(f"Cannot list nodes: {failure_reason(reply)}.")

    names = {node.name for node in reply.value if parsed.matches(node.labels)}
    if not names:
        command = command_hints.format_kubectl("get", "nodes", "--show-labels")
        raise NoNodesError(f"No node matches {selector}.", f"To list the labels: {command}")
    return names


async def _list_member_nodes(cluster: KubeClient, ensembles: tuple[Ensemble, ...]) -> set[str]:
    observations = await asyncio.gather(*(read_ensemble_pods(cluster, ensemble) for ensemble in ensembles))
    names: set[str] = set()
    for ensemble, observation in zip(ensembles, observations, strict=True):
        if observation.value is None:
            raise NoNodesError(f"Cannot find the nodes of {ensemble.namespace}/{ensemble.name}. {observation.reason}.")
        names |= {pod.node for pod in observation.value if ensemble.owns(pod) and pod.node and not pod.is_finished}
    if not names:
        hint = f"To see the members: {command_hints.format_zktui('status')}"
        raise NoNodesError("No member is scheduled on a node.", hint)
    return names
