"""Two gates about what comes after the eviction: the member can come back, and there is a node to take it."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core import command_hints
from zktui.core.kube.availability import describe_not_yet_available
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.maintenance.gates import data_loss
from zktui.maintenance.gates.remediations import out_of_service_offer
from zktui.maintenance.gates.rollout_in_progress import driver, held_update, under_way
from zktui.maintenance.model.run import Action, ActionKind, Gate, GateName, Needs, Options, PlannedMember, Standing
from zktui.maintenance.snapshot.cluster_snapshot import Facts, Reading
from zktui.maintenance.snapshot.placement import landing, openings
from zktui.maintenance.snapshot.recreation import made_again, status_of, updating
from zktui.maintenance.snapshot.scheduling_state import terrain_of


def return_gate(facts: Facts, ensemble: Ensemble, pod: Pod, now: float, *, recovering: bool = False) -> Gate:
    """It can come back: no rolling update, everybody else available, no lower ordinal missing under OrderedReady, the
    same revision again.

    A rolling update deletes pods without asking any budget. Under OrderedReady an evicted ordinal 2 was not recreated
    while ordinal 0 was unready (seen on Kubernetes 1.37). That is only a wait while a member that the run has moved
    is still `recovering`.
    """
    name = GateName.RETURN
    dead = node_gate(facts, pod)
    if dead is not None:
        return dead
    everybody = facts.members_pods(ensemble)
    for each in ensemble.parts:
        if closed := _unrest(facts, ensemble, each, [p for p in everybody if each.owns(p)], pod, now):
            return closed
    crew = ensemble.get_owner_group(pod)
    pods = [p for p in everybody if crew.owns(p)]
    read = facts.statefulset(crew)
    if crew.controller is not None or read.value is None:
        return made_again(crew, pod, facts.at)
    owner = read.value
    missing = missing_before(owner, pods, pod)
    if missing:
        standing = Standing.WAITING if recovering else Standing.BLOCKED
        return Gate(name, standing, missing, read.at, unblock="the lower ordinals become Ready")
    if sum(1 for p in pods if not p.is_terminating) > owner.replicas:
        why = f"{owner.name} is being scaled to {owner.replicas}: it may not be recreated"
        return Gate(name, Standing.WAITING, why, read.at)
    revision = next_revision(owner, pod)
    if pod.revision and revision and pod.revision != revision:
        why = f"this drain will also upgrade the member: revision {pod.revision}, it comes back as {revision}"
        action = Action(ActionKind.OVERRIDE, pod.name, f"type {pod.name} to upgrade it along the way")
        return Gate(name, Standing.BLOCKED, why, read.at, unblock=action.text, action=action, needs=Needs.WORD)
    return Gate(name, Standing.OK, f"no update in progress, revision {pod.revision or 'unchanged'}", read.at)


def _unrest(facts: Facts, ensemble: Ensemble, crew: Ensemble, pods: Sequence[Pod], pod: Pod, now: float) -> Gate | None:
    """Closed while an update replaces pods of this crew, or one of them is not available yet."""
    name = GateName.RETURN
    if crew.controller is not None:
        why = updating(crew, pods)
        look = status_of(crew)
        return Gate(name, Standing.WAITING, why, facts.at, unblock=look, command=look) if why else None
    read = facts.statefulset(crew)
    if read.value is None or not read.fresh(now):
        standing = Standing.BLOCKED if read.denied or read.absent else Standing.WAITING
        why = read.why or f"the StatefulSet was read {now - read.at:.1f} s ago: too old to decide on"
        return Gate(name, standing, why, read.at)
    owner = read.value
    if why := under_way(owner, pods) or (held_update(owner, pods) and driver(facts, ensemble)):
        look = command_hints.format_kubectl("rollout", "status", f"sts/{owner.name}", namespace=owner.namespace)
        return Gate(name, Standing.WAITING, why, read.at, unblock=look, command=look)
    if why := describe_not_yet_available(owner, pods, pod.uid):
        return Gate(name, Standing.WAITING, why, read.at, unblock="the controller calls it available")
    return None


def node_gate(facts: Facts, pod: Pod) -> Gate | None:
    """Closed while the kubelet of the pod's node is not heard: it can't end the pod. None when it is, or not known."""
    found = facts.node.get(pod.node)
    node = found.value if found is not None else None
    if node is None:
        node = next((n for n in facts.nodes.value or () if n.name == pod.node), None)
    if node is None or node.ready is True:
        return None
    why = f"{node.name} is not Ready: its kubelet can't end pods, so an eviction would never complete"
    action = out_of_service_offer(node.name)
    at = found.at if found is not None and found.value is not None else facts.nodes.at
    unblock = f"it is Ready again; or {action.text}"
    return Gate(GateName.RETURN, Standing.BLOCKED, why, at, unblock=unblock, action=action)


def missing_before(owner: StatefulSet, pods: Sequence[Pod], pod: Pod) -> str:
    """Under OrderedReady: which lower ordinals are not Ready, in words; empty when the pod would be recreated."""
    if owner.pod_management != "OrderedReady":
        return ""
    mine = parse_ordinal(pod.name)
    lower = {parse_ordinal(p.name): p for p in pods if parse_ordinal(p.name) < mine}
    missing = (n for n in range(owner.first_ordinal, mine) if n not in lower or not _up(lower[n]))
    unready = [f"{owner.name}-{n}" for n in missing]
    if not unready:
        return ""
    return f"{', '.join(unready)} not Ready: under OrderedReady {pod.name} would not be recreated before"


def _up(pod: Pod) -> bool:
    return pod.ready and not pod.is_terminating


def next_revision(owner: StatefulSet, pod: Pod) -> str:
    """The revision that the controller gives to the pod's successor: below a partition the current one."""
    if owner.update_strategy == "RollingUpdate" and parse_ordinal(pod.name) < owner.first_ordinal + owner.partition:
        return owner.current_revision
    return owner.update_revision


def landing_gate(
    facts: Facts,
    ensemble: Ensemble,
    pod: Pod,
    node: str,
    planned: PlannedMember | None,
    now: float,
    *,
    stays_cordoned: bool,
    options: Options,
) -> Gate:
    """Which nodes can take it. None: it waits for the uncordon, which is fine only as far as the plan has said so."""
    name = GateName.LANDING
    for read, what in ((facts.nodes, "nodes"), *_storage(facts, pod)):
        if not read.fresh(now):
            standing = Standing.BLOCKED if read.denied else Standing.WAITING
            why = read.why or f"{what} read {now - read.at:.1f} s ago: too old to decide on"
            return Gate(name, standing, why, read.at)
    at = facts.nodes.at
    found = landing(pod, terrain_of(facts, drained=node))
    data = data_gate(facts, ensemble, pod, planned, options, now, leaves_node=not found.waits)
    if data is not None:
        return data
    if found.nodes:
        first, more = found.nodes[0], len(found.nodes) - 1
        text = f"{first} can take it" + (f", and {more} more" if more else "")
        text += f"; {found.unsure}" if found.unsure else ""
        return Gate(name, Standing.OK, text, at)
    tied = f" (its volume is tied to {node})" if found.tied else ""
    if planned is not None and planned.landing.waits and not stays_cordoned:
        return Gate(name, Standing.OK, f"nowhere to land{tied}: it waits until {node} is uncordoned, as planned", at)
    if planned is not None and planned.landing.waits:
        return Gate(
            name, Standing.OK, f"nowhere to land{tied}: it stays Pending until someone uncordons, as planned", at
        )
    cordoned = [other for other in openings(pod, facts) if other != node]
    if cordoned:
        action = Action(ActionKind.UNCORDON, cordoned[0], f"uncordon {cordoned[0]} so that {pod.name} can land there")
        why = "nowhere to land now, though the review found room"
        return Gate(name, Standing.BLOCKED, why, at, unblock=action.text, action=action)
    action = Action(ActionKind.OVERRIDE, pod.name, f"type {pod.name} to let it wait for the uncordon")
    reasons = "; ".join(f"{who}: {why}" for who, why in found.why[:3] if who != node)
    why = f"nowhere to land now{tied}: {reasons}" if reasons else f"nowhere to land now{tied}"
    return Gate(name, Standing.BLOCKED, why, at, unblock=action.text, action=action, needs=Needs.WORD)


def _storage(facts: Facts, pod: Pod) -> tuple[tuple[Reading[object], str], ...]:
    if not pod.spec.claims:
        return ()
    claims: Reading[object] = facts.claims.get(pod.namespace) or Reading(facts.at)
    return ((claims, "claims"), (facts.volumes, "volumes"))


def data_gate(
    facts: Facts,
    ensemble: Ensemble,
    pod: Pod,
    planned: PlannedMember | None,
    options: Options,
    now: float,
    *,
    leaves_node: bool,
) -> Gate | None:
    """Return the landing gate of a member whose data does not survive the eviction, or None if it does.

    The member resyncs from the leader, so all other members must be serving. As in kubectl drain, deleting an emptyDir
    must be confirmed. If there is no other copy, the loss must have been acknowledged.
    """
    name, at = GateName.LANDING, facts.nodes.at
    volatile = data_loss.find_volatile_data(facts, ensemble, pod, leaves_node=leaves_node)
    accepted = data_loss.is_emptydir_deletion_accepted(volatile, ensemble, pod, options)
    if reason := data_loss.data_loss_reason(facts, ensemble, pod, leaves_node=leaves_node):
        if data_loss.is_loss_accepted(facts, ensemble, pod, options, planned):
            return Gate(name, Standing.OK, f"{reason} (accepted)", at)
        remedy = f"abort, and start again with --acknowledge {data_loss.format_data_loss_code(pod)}"
        return Gate(name, Standing.BLOCKED, reason, at, unblock=remedy, needs=Needs.OPTION, final=True)
    if not volatile:
        return None
    why = f"{data_loss.describe_dirs(volatile)}: its data is lost with the pod, and comes back from the leader"
    members = facts.members(ensemble)
    down = [member.pod.name for member in members if member.pod.uid != pod.uid and not member.report.is_serving(now)]
    down += [server.host for server in find_voters_without_pod(members, facts.config(ensemble))]
    if down:
        unblock = f"{', '.join(down)} serve: only while all others do"
        return Gate(name, Standing.BLOCKED, why, at, unblock=unblock, final=True)
    if accepted:
        return Gate(name, Standing.OK, f"{why}: accepted by --delete-emptydir-data, and all others serve", at)
    if not data_loss.is_on_scratch_volume(volatile):
        return Gate(name, Standing.OK, f"{why}: all others serve", at)
    action = Action(ActionKind.OVERRIDE, pod.name, f"type {pod.name} to discard its data")
    return Gate(name, Standing.BLOCKED, why, at, unblock=action.text, action=action, needs=Needs.WORD)
