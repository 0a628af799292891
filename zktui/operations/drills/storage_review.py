"""The tutorial's "Providing durable storage" as a drill, reviewed: could the StatefulSet be deleted and applied again?

Source: apps/v1 StatefulSet: its claims outlive it (persistentVolumeClaimRetentionPolicy Retain), orphaned pods are
adopted by a new one whose selector matches them, and the propagation policy says whether its pods go with it.
"""

from __future__ import annotations

import shlex

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.interfaces import ClusterContext, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_bool, get_nested, get_objects, get_text
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine.monitor import MemberMonitor, create_monitor
from zktui.maintenance.gates.blockers import check_restarts
from zktui.maintenance.gates.data_loss import find_volatile_data
from zktui.maintenance.gates.rollout_in_progress import describe_active_update, describe_paused_update
from zktui.maintenance.model.run import GateName, GateStatus
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.state.lease_lock import LeaseLock, lease_conflict_reason
from zktui.operations.checks.inventory.collect import STATEFULSETS
from zktui.operations.drills.model import DrillPorts, StorageReview
from zktui.operations.drills.monitoring import review_certificates

MANAGER = "zktui"
"""Field manager of what zktui applies."""

TRIES, PAUSE = 10, 1.0
"""How often it is asked whether there is a quorum, until that is known, and the seconds in between."""


async def review(ports: DrillPorts, ensemble: Ensemble, *, orphan: bool, accept_outage: bool) -> StorageReview:
    """Read everything fresh, and evaluate the gates and the stops. Changes and raises nothing."""
    busy = await lease_conflict_reason(ports.cluster, ports.clock, ensemble.namespace, observations=ports.seen)
    monitor = create_monitor(ports, ensemble)
    reviewed = await evaluate(ports, monitor, None, orphan=orphan, accept_outage=accept_outage)
    if not orphan:
        reviewed = replace(reviewed, findings=(*reviewed.findings, *await review_certificates(ports, monitor)))
    return replace(reviewed, refusals=(*reviewed.refusals, busy)) if busy else reviewed


async def evaluate(
    ports: DrillPorts, monitor: MemberMonitor, lease: LeaseLock | None, *, orphan: bool, accept_outage: bool
) -> StorageReview:
    """Poll the monitor and review the drill. `lease` is the drill's own, once it has taken it."""
    ensemble = monitor.ensemble
    read = await ports.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
    facts = await _facts(ports, monitor)
    # A standalone member comes last, so that the drill's znode is written to the ensemble.
    pods = tuple(m.pod for m in sorted(facts.list_members(ensemble), key=lambda m: m.report.separate))
    if not isinstance(read, Success):
        return StorageReview(ensemble, orphan, None, pods, (f"the StatefulSet can't be read: {failure_reason(read)}",))
    document = read.value
    standalone = () if orphan else tuple(m.pod for m in find_standalone_members(facts.list_members(ensemble)))
    # With `orphan` no member stops. Otherwise all of them do, under --accept-outage, which waives the quorum gate.
    required = (GateName.ALONE,) if orphan else (GateName.SETTLED, GateName.ALONE)
    gates = tuple(gate for pod in pods for gate in monitor.evaluate_gates(pod, None, lease) if gate.name in required)
    refusals = (
        *_of_object(document, ensemble),
        *_of_members(facts, ensemble, standalone, ports.clock.now()),
        *dict.fromkeys(gate.evidence for gate in gates if gate.status is GateStatus.BLOCKED),
        *_of_data(facts, ensemble, orphan=orphan),
    )
    remarks = _remarks(document, pods, orphan=orphan)
    if not orphan and not accept_outage:
        refusals = (*refusals, "all members stop at once: that needs --accept-outage, or --cascade orphan")
    findings = () if orphan else check_restarts(facts, ensemble, pods)
    return StorageReview(ensemble, orphan, document, pods, refusals, remarks, findings, gates)


async def _facts(ports: DrillPorts, monitor: MemberMonitor) -> ClusterSnapshot:
    """A reading that can tell whether there is a quorum; the last one where none could."""
    facts = await monitor.poll()
    for _ in range(TRIES - 1):
        if facts.evaluate_quorum(monitor.ensemble, ports.clock.now()).health is not QuorumHealth.UNKNOWN:
            break
        await ports.clock.sleep(PAUSE)
        facts = await monitor.poll()
    return facts


def _of_object(document: Document, ensemble: Ensemble) -> tuple[str, ...]:
    found: list[str] = []
    if get_text(document, "metadata", "uid") != ensemble.key.uid:
        found.append("it is another StatefulSet by now")
    if get_nested(document, "metadata", "deletionTimestamp") is not None:
        found.append("it is being deleted already")
    owners = [o for o in get_objects(document, "metadata", "ownerReferences") if get_bool(o, "controller")]
    found += [f"{get_text(o, 'kind')} {get_text(o, 'name')} owns it and would recreate it" for o in owners]
    if get_text(document, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted") == "Delete":
        found.append("its claims are deleted with it (persistentVolumeClaimRetentionPolicy.whenDeleted is Delete)")
    return tuple(found)


def _of_members(facts: ClusterSnapshot, ensemble: Ensemble, standalone: tuple[Pod, ...], now: float) -> tuple[str, ...]:
    """Require every member to be up, except the `standalone` ones, which the data-loss stop covers."""
    pods, quorum = facts.get_member_pods(ensemble), facts.evaluate_quorum(ensemble, now)
    owner = facts.get_statefulset(ensemble).value
    if owner is not None and (why := describe_active_update(owner, pods) or describe_paused_update(owner, pods)):
        # Made again, it would know the newest revision only: what a partition holds back would be let go.
        return (why,)
    if quorum.health is not QuorumHealth.QUORUM:
        return (f"it is not whole: {quorum.reason or quorum.describe()}",)
    wanted = owner.replicas if owner is not None else 0
    lame = [
        m.pod.name
        for m in facts.list_members(ensemble)
        if m.pod not in standalone and not (m.report.is_serving(now) and m.pod.ready)
    ]
    if lame or len(pods) != wanted:
        return (f"it is not whole: {', '.join(lame) or f'{len(pods)} of {wanted} pods'}",)
    return ()


def _of_data(facts: ClusterSnapshot, ensemble: Ensemble, *, orphan: bool) -> tuple[str, ...]:
    """With its pods goes what is on no claim."""
    if orphan:
        return ()
    pods = facts.get_member_pods(ensemble)
    loose = [p.name for p in pods if not p.spec.claims or find_volatile_data(facts, ensemble, p, leaves_node=True)]
    return (f"the data of {', '.join(loose)} is on no claim: it would be lost",) if loose else ()


def _remarks(document: Document, pods: tuple[Pod, ...], *, orphan: bool) -> tuple[str, ...]:
    found: list[str] = []
    if orphan:
        found.append(f"{len(pods)} pods stay as they are, and the new StatefulSet adopts them")
    else:
        grace = max((p.spec.grace_period for p in pods), default=30)
        found.append(f"{len(pods)} members go at once: no ensemble for their grace (up to {grace} s) and their start")
    others = {m for m in managers_of(document) if m != MANAGER}
    if others:
        who = ", ".join(sorted(others))
        found.append(f"{who} has applied it server-side: after the drill its fields are zktui's as well")
    return tuple(found)


def managers_of(document: Document) -> tuple[str, ...]:
    """Who has applied it by server-side apply."""
    fields = get_objects(document, "metadata", "managedFields")
    return tuple(get_text(f, "manager") for f in fields if get_text(f, "operation") == "Apply")


def made_by_zktui(document: Document) -> bool:
    """Its fields are zktui's own, and are to be so again."""
    return MANAGER in managers_of(document)


def kubectl_for(place: ClusterContext, namespace: str) -> tuple[str, ...]:
    """How a kubectl line for this very cluster and namespace begins."""
    return tuple(
        shlex.split(
            command_hints.ConnectionFlags.for_any_shell(place.context, place.kubeconfig).format_kubectl(
                namespace=namespace
            )
        )
    )
