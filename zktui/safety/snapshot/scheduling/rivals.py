"""Find the Pending pods that would take the room of a member on its own node.

The scheduler reserves nothing for a replacement pod. It serves its queue by priority and then by waiting time, so an
unschedulable pod whose priority is no lower gets the room first, and the replacement cannot preempt it.
"""

import re
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct

from zktui.core.kube.objects import Node, Pod, PodKey
from zktui.safety.snapshot.scheduling.node_filters import (
    capacity_reason,
    node_affinity_reason,
    taint_reason,
    volume_binding_reason,
)
from zktui.safety.snapshot.scheduling.pod_affinity import build_affinity_state, is_constrained_by
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState
from zktui.util.structs import replace
from zktui.util.text import summarize_names

MAX_GROUPS = 100
"""The most groups of like pods that are placed on a node. With more, the outcome is unknown."""
_GENERATED_NAME_PATTERN = re.compile(r"(?P<prefix>.+-|.{58})[a-z0-9]{5}")
"""The API server cuts a generateName to 58 characters, and appends five."""
_CLAIM_REJECTION = "persistentvolumeclaim"
"""The scheduler uses this word if a PVC that is missing, unbound or in use keeps a pod off every node."""

Group = Sequence[Pod]
"""Pods of one controller that ask the same of a node, oldest first."""


class LostRoom(Struct, frozen=True):
    """Why the room of a member cannot be counted on."""

    rivals: tuple[Pod, ...] = ()
    """The Pending pods that would take it."""
    unknown_reason: str | None = None

    def describe(self, node: str) -> str:
        if self.unknown_reason is not None:
            return f"a Pending pod may take its room on {node} ({self.unknown_reason})"
        return f"{self._describe_rivals()} would take its room on {node}"

    @property
    def remedy(self) -> str:
        if self.unknown_reason is not None:
            return "check that no Pending pod would take its room"
        return f"add capacity for {self._describe_rivals()}"

    def _describe_rivals(self) -> str:
        noun = "pod" if len(self.rivals) == 1 else "pods"
        return f"Pending {noun} {summarize_names(pod.key.qualified_name for pod in self.rivals)}"


def find_lost_room(pod: Pod, node: Node, state: SchedulingState) -> LostRoom | None:
    """Return why the pod's replacement would not fit on the node, if Pending pods are the only cause."""
    if node.ready is not True:  # That has a finding of its own.
        return None
    if state.unscheduled_error is not None:
        return LostRoom(unknown_reason=state.unscheduled_error)

    member = state.build_successor(pod)
    nodes = {**state.nodes, node.name: replace(node, unschedulable=False)}
    state = replace(state.remove(node.name, (pod,)), nodes=nodes, drained_node="")
    groups = list_rival_groups(member, node, state)
    if not groups or not _has_room(member, node, state):
        return None

    state = _assume_volumes((group[0] for group in groups), state)
    groups = [group for group in groups if _has_room(group[0], node, state)]
    for order in _iter_queue_orders(groups[:MAX_GROUPS]):
        if rivals := _find_displacing_pods(member, order, node, state):
            return LostRoom(rivals)
    if len(groups) > MAX_GROUPS:
        return LostRoom(unknown_reason=f"pods of {len(groups)} workloads would fit there")
    return None


def list_rival_groups(member: Pod, node: Node, state: SchedulingState) -> list[Group]:
    """Return the Pending pods that would go before the member, and that the node's taints and labels admit."""
    waiting = [pod for pod in state.unscheduled if pod.uid != member.uid and _is_waiting_for(pod, node)]
    waiting.sort(key=_rank_by_age)

    groups: dict[object, list[Pod]] = {}
    for pod in waiting:
        if pod.spec.priority >= member.spec.priority:
            groups.setdefault(_get_group_key(pod), []).append(pod)
    return [group for group in groups.values() if _is_admitted(group[0], node)]


def drop_replacements(state: SchedulingState, evicted: Iterable[PodKey]) -> SchedulingState:
    """Return the state without one unscheduled pod for each evicted one: the newest that is named like it.

    A replica that was already Pending stays. Names are compared, because a resumed run does not know the owners.
    """
    by_name: dict[tuple[str, str], list[Pod]] = {}
    for pod in sorted(state.unscheduled, key=_rank_by_age):
        by_name.setdefault(_get_lasting_name(pod.key), []).append(pod)

    for key in evicted:
        if namesakes := by_name.get(_get_lasting_name(key)):
            namesakes.pop()
    return replace(state, unscheduled=tuple(pod for pods in by_name.values() for pod in pods))


def _get_lasting_name(pod: PodKey) -> tuple[str, str]:
    """Return the namespace, and the part of the name that the pod's replacement has too."""
    match = _GENERATED_NAME_PATTERN.fullmatch(pod.name)
    return pod.namespace, match["prefix"] if match is not None else pod.name


def _rank_by_age(pod: Pod) -> tuple[float, str]:
    return pod.created_at or 0.0, pod.name


def _is_waiting_for(pod: Pod, node: Node) -> bool:
    """Return whether room on the node would end the pod's wait. The scheduler has not even tried a gated pod."""
    if pod.is_terminating or pod.is_finished:
        return False
    if pod.nominated_node:
        return pod.nominated_node == node.name
    return pod.is_unschedulable and _CLAIM_REJECTION not in pod.message.lower()


def _get_group_key(pod: Pod) -> object:
    spec = pod.spec
    owner = pod.owner.uid if pod.owner is not None else pod.uid
    requests = (spec.cpu, spec.memory, spec.other_requests, spec.host_ports, spec.claims)
    rules = (frozenset(spec.node_selector.items()), spec.node_affinity, spec.tolerations)
    return owner, spec.priority, requests, rules


def _is_admitted(pod: Pod, node: Node) -> bool:
    return not taint_reason(pod, node) and not node_affinity_reason(pod, node)


def _assume_volumes(pods: Iterable[Pod], state: SchedulingState) -> SchedulingState:
    """Add the PVCs that were not read. One that no volume refers to may be bound on any node."""
    claims = ((pod.namespace, claim) for pod in pods for claim in pod.spec.claims)
    assumed = {claim: state.volumes_by_claim_ref.get(claim) for claim in claims}
    return replace(state, volumes={**assumed, **state.volumes})


def _iter_queue_orders(groups: Sequence[Group]) -> Iterator[Sequence[Group]]:
    """Yield the orders to try. Each failed attempt moves a pod in the queue, so that any may come first."""
    for group in groups:
        yield (group,)
    if len(groups) > 1:
        yield sorted(groups, key=lambda group: -group[0].spec.priority)
        yield sorted(groups, key=lambda group: (-group[0].spec.priority, group[0].spec.memory, group[0].spec.cpu))


def _find_displacing_pods(member: Pod, groups: Iterable[Group], node: Node, state: SchedulingState) -> tuple[Pod, ...]:
    """Place pods on the node until the member no longer fits, and return them. Return none if it fits beside all."""
    placed: list[Pod] = []
    for group in groups:
        for pod in group:
            if not _has_room(pod, node, state) or _is_repelled(pod, node, state):
                break
            state = state.move(pod, node.name)
            placed.append(pod)
            if _is_displaced(member, pod, node, state):
                return tuple(placed)
    return ()


def _is_displaced(member: Pod, latest: Pod, node: Node, state: SchedulingState) -> bool:
    if not _has_room(member, node, state):
        return True
    return is_constrained_by(member, latest) and _is_repelled(member, node, state)


def _has_room(pod: Pod, node: Node, state: SchedulingState) -> bool:
    """Return whether the pod's volumes and requests fit on the node, if necessary by preemption."""
    victims = {other.uid for other in _list_victims(pod, node, state)}
    return not volume_binding_reason(pod, node, state) and not capacity_reason(pod, node, state, victims)


def _is_repelled(pod: Pod, node: Node, state: SchedulingState) -> bool:
    """Return whether affinity or topology spread is known to keep the pod off the node, even with preemption."""
    victims = [other for other in _list_victims(pod, node, state) if is_constrained_by(pod, other)]
    affinity = build_affinity_state(pod, state.remove(node.name, victims))
    if affinity.unread_reason:  # Further pods can lift the other rules, but no anti-affinity.
        return bool(affinity.anti_affinity_reason(node))
    return bool(affinity.rejection_reason(node))


def _list_victims(pod: Pod, node: Node, state: SchedulingState) -> list[Pod]:
    if not pod.spec.can_preempt:
        return []
    return [other for other in state.pods_by_node.get(node.name, ()) if other.spec.priority < pod.spec.priority]
