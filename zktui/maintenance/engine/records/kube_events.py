"""The Kubernetes Events that a run writes on the objects that it changes, for `kubectl describe` to show."""

from collections.abc import Iterator

from zktui.core.interfaces import EventSpec
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.state.run_state import MachineState, find_node
from zktui.safety.model.object_names import (
    REASON_CORDONED,
    REASON_DRAINED,
    REASON_STOPPED,
    REASON_UNCORDONED,
    REASON_VERIFIED,
)

DRAINED_STEPS = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.LEFT_CORDONED)
"""The steps of a drained node. A single input to the state machine may pass straight through DRAINED."""


def build_events(before: MachineState, after: MachineState) -> tuple[EventSpec, ...]:
    """Return the Events for the transition between two states of a run."""
    old_nodes = {node.name: node for node in before.run.nodes}
    events: list[EventSpec] = []
    for new in after.run.nodes:
        old = old_nodes.get(new.name, new)
        events += _iter_node_events(before, after, old, new)

    if after.run.status.has_ended and not before.run.status.has_ended:
        message = f"Node is still cordoned: run {after.run.id} ended with status {after.run.status.value}"
        still_cordoned = (n for n in after.run.nodes if n.cordoned_by_us and n.step is not NodeStep.LEFT_CORDONED)
        events += [_build_node_event(node, REASON_STOPPED, message, warning=True) for node in still_cordoned]
    return tuple(events)


def _iter_node_events(before: MachineState, after: MachineState, old: NodeRun, new: NodeRun) -> Iterator[EventSpec]:
    members = [pod for pod in new.pods if pod.member]
    names = ", ".join(pod.key.name for pod in members)
    run_label = f"run {after.run.id}"

    if _has_confirmed_cordon(after, new) and not _has_confirmed_cordon(before, old):
        yield _build_node_event(new, REASON_CORDONED, f"Cordoned for maintenance by {after.holder}")

    if new.step in DRAINED_STEPS and old.step not in DRAINED_STEPS:
        suffix = f"; evicted {names}" if names else ""
        yield _build_node_event(new, REASON_DRAINED, f"Drained by {run_label}{suffix}")
        yield from _build_statefulset_events(
            after, new, REASON_DRAINED, f"Evicted {names} from node {new.name} ({run_label})"
        )

    if _has_confirmed_cordon(before, old) and not new.cordoned_by_us and _was_uncordoned_by_run(after, old, new):
        yield _build_node_event(new, REASON_UNCORDONED, f"Uncordoned by {run_label}")

    if new.step is NodeStep.VERIFIED and old.step is not NodeStep.VERIFIED:
        placements = ", ".join(f"{pod.key.name} on {pod.successor_node}" for pod in members if pod.successor_node)
        serving = f"Maintenance complete; rejoined: {placements}" if placements else "Maintenance complete"
        yield _build_node_event(new, REASON_VERIFIED, f"{serving} ({run_label})")
        yield from _build_statefulset_events(
            after, new, REASON_VERIFIED, f"Rejoined and in sync: {placements} ({run_label})"
        )


def _was_uncordoned_by_run(after: MachineState, old: NodeRun, new: NodeRun) -> bool:
    """Return whether the run itself uncordoned the node, and the node still exists."""
    steps = (NodeStep.UNCORDON, NodeStep.REJOIN)
    observed = find_node(after.snapshot, new.name) if after.snapshot is not None else None
    return (old.step in steps or new.step in steps) and observed is not None and observed.uid == new.uid


def _has_confirmed_cordon(state: MachineState, node: NodeRun) -> bool:
    """Return whether the node is known to be cordoned by this run."""
    return node.cordoned_by_us and node.name not in state.cordon.unconfirmed


def _build_node_event(node: NodeRun, reason: str, message: str, *, warning: bool = False) -> EventSpec:
    return EventSpec(
        api_version="v1",
        kind="Node",
        namespace="",
        name=node.name,
        uid=node.uid,
        reason=reason,
        message=message,
        warning=warning,
    )


def _build_statefulset_events(state: MachineState, node: NodeRun, reason: str, message: str) -> Iterator[EventSpec]:
    """Yield an Event for each StatefulSet of the ensembles that had a member on the node."""
    keys = dict.fromkeys(pod.ensemble for pod in node.pods if pod.member and pod.ensemble is not None)
    for key in keys:
        ensemble = state.get_ensemble(key)
        if ensemble is None:
            continue
        statefulsets = [group.statefulset for group in ensemble.parts if group.controller is None]
        for statefulset in statefulsets:
            yield EventSpec(
                api_version="apps/v1",
                kind="StatefulSet",
                namespace=statefulset.namespace,
                name=statefulset.name,
                uid=statefulset.uid,
                reason=reason,
                message=message,
            )
