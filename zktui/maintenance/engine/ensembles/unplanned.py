"""Tracks what happens during a run without the run intending it, so that its output and its outcome name it."""

import math
from collections.abc import Iterable

from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.engine.nodes.node_health import TRACKED_STEPS
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.rules.exec_checks import is_outage_accepted, list_landed_pods
from zktui.maintenance.rules.waived_ensembles import is_waived
from zktui.maintenance.state.run_state import OpenOutage, StepContext, WatchedMember
from zktui.safety.gates.rollout_in_progress import find_outdated_pods
from zktui.safety.monitor.outages import PLANNED_ELECTION_SECONDS
from zktui.safety.monitor.quorum_periods import TIMEOUT_OUTAGE_SECONDS
from zktui.util.structs import replace

DOWN_AFTER = 5.0
"""Seconds for which a running member must be out of its ensemble to count as down. One slow poll proves nothing."""
CAUSE_DELAY = 1.0
"""Seconds by which the watch of a StatefulSet may lag behind that of its pods."""
JOIN_SECONDS = 60.0
"""Seconds for which a member that scaling has added must be stable to count. An operator may reconfigure it first."""
MAX_NAMED_MEMBERS = 100


def track_updates(ctx: StepContext) -> None:
    """Track the rolling updates of the ensembles. One that runs before the Lease is held may be zktui's own."""
    if not ctx.state.leases.acquired:
        return

    seen = ctx.state.observed.surroundings
    updates = set(seen.updates)
    outdated = dict(seen.outdated)
    for ensemble in ctx.state.ensembles:
        for group in ensemble.parts:
            name = ctx.qualify_name(group.namespace, group.owner_names[0])
            pods = find_outdated_pods(ctx.snapshot, ensemble, group, was_updating=name in updates)
            if pods is None or is_waived(ctx.state, ensemble):
                updates.discard(name)
                continue

            if name not in updates:
                _report(ctx, UnplannedEvent(UnplannedKind.UPDATE, name))
                for uid in _list_vanished_members(ctx, ensemble):  # Its first pod may already be gone.
                    outdated[uid] = name
            updates.add(name)
            outdated.update((pod.uid, name) for pod in pods)
    ctx.update_observed(surroundings=replace(seen, updates=frozenset(updates), outdated=outdated))


def _list_vanished_members(ctx: StepContext, ensemble: Ensemble) -> list[str]:
    """Return the UIDs of the ensemble's watched members that the snapshot no longer has."""
    present = {pod.uid for pod in ctx.snapshot.get_member_pods(ensemble)}
    watched = ctx.state.observed.surroundings.members
    return [uid for uid, member in watched.items() if member.ensemble == ensemble.key and uid not in present]


def find_election_cause(ctx: StepContext, ensemble: Ensemble) -> str:
    """Return the workload whose rolling update has stopped the ensemble's last known leader, or "" if none has."""
    leader = ctx.state.observed.leaders.get(ensemble.key)
    if leader is None or leader.uid in ctx.state.drain.evicted:
        return ""
    is_running = any(p.uid == leader.uid and not p.is_terminating for p in ctx.snapshot.get_member_pods(ensemble))
    return "" if is_running else ctx.state.observed.surroundings.outdated.get(leader.uid, "")


def record_succession(ctx: StepContext, ensemble: Ensemble, old_leader: PodKey) -> None:
    """Record when the ensemble's new leader was first seen, but only if the run had evicted the old one."""
    seen = ctx.state.observed.surroundings
    succeeded_at = dict(seen.succeeded_at)
    if old_leader.uid in ctx.state.drain.evicted:
        succeeded_at[ensemble.key] = ctx.now
    else:
        succeeded_at.pop(ensemble.key, None)
    ctx.update_observed(surroundings=replace(seen, succeeded_at=succeeded_at))


def is_in_planned_election(ctx: StepContext, ensemble: Ensemble) -> bool:
    """Return whether the ensemble is replacing a leader that the run has evicted, and can do so without that member."""
    leader = ctx.state.observed.leaders.get(ensemble.key)
    if leader is None or _has_accepted_outage(ctx, ensemble):
        return False
    if leader.uid in ctx.state.drain.evicted:
        return True

    # A poll can see the successor before its followers. One that loses its quorum again stops being the leader.
    age = ctx.now - ctx.state.observed.surroundings.succeeded_at.get(ensemble.key, -math.inf)
    return age < PLANNED_ELECTION_SECONDS and ctx.snapshot.find_leader(ensemble) is not None


def _has_accepted_outage(ctx: StepContext, ensemble: Ensemble) -> bool:
    return is_waived(ctx.state, ensemble) or any(is_outage_accepted(node, ensemble) for node in ctx.run.nodes)


def track_unplanned(ctx: StepContext) -> None:
    """Compare the latest snapshot with the earlier ones. The quorum must have been evaluated on it."""
    for ensemble in ctx.state.ensembles:
        for group in ensemble.parts:
            _track_scaling(ctx, group)
        _track_members(ctx, ensemble)
        _track_outage(ctx, ensemble)
    _track_reboots(ctx)
    _track_landed_pods(ctx)


def _track_scaling(ctx: StepContext, group: Ensemble) -> None:
    statefulset = ctx.snapshot.get_statefulset(group).value
    seen = ctx.state.observed.surroundings
    if statefulset is None:
        return

    old = seen.replicas.get(statefulset.uid, statefulset.replicas)
    new = statefulset.replicas
    subject = ctx.qualify_name(statefulset.namespace, statefulset.name)
    indexes = range(min(old, new), max(old, new))[:MAX_NAMED_MEMBERS]
    names = tuple(f"{subject}-{statefulset.first_ordinal + index}" for index in indexes)

    seen = replace(seen, replicas={**seen.replicas, statefulset.uid: new})
    if new > old:
        seen = replace(seen, added=seen.added.union(names))
    elif new < old:
        removed = {uid for uid, member in seen.members.items() if member.name in names}
        seen = replace(seen, removed=seen.removed | removed)
    ctx.update_observed(surroundings=seen)

    if names:
        kind = UnplannedKind.SCALE_UP if new > old else UnplannedKind.SCALE_DOWN
        _report(ctx, UnplannedEvent(kind, subject, names))


def _track_members(ctx: StepContext, ensemble: Ensemble) -> None:
    observation = ctx.snapshot.pods.get(ensemble.key)
    if observation is None or observation.value is None:
        return

    pods = {pod.uid: pod for pod in ctx.snapshot.get_member_pods(ensemble)}
    seen = ctx.state.observed.surroundings
    watched = {uid: member for uid, member in seen.members.items() if member.ensemble != ensemble.key}
    for uid, member in seen.members.items():
        is_meant_to_go = uid in ctx.state.drain.evicted or uid in seen.removed
        if member.ensemble != ensemble.key or is_meant_to_go:
            continue
        updated = _check_member(ctx, ensemble, member, pods.get(uid), update=seen.outdated.get(uid, ""))
        if updated is not None:
            watched[uid] = updated

    for pod in pods.values():
        if _is_established(ctx, pod):
            watched[pod.uid] = WatchedMember(ctx.name_pod(pod), ensemble.key, _get_start_time(ensemble, pod))
    ctx.update_observed(surroundings=replace(ctx.state.observed.surroundings, members=watched))


def _check_member(
    ctx: StepContext, ensemble: Ensemble, member: WatchedMember, pod: Pod | None, *, update: str
) -> WatchedMember | None:
    """Return the member's updated record, or report that it went down and return None.

    `update` names the workload whose rolling update replaces the member, if any.
    """
    if pod is not None and not pod.is_terminating:
        followed = _follow_member(ctx, ensemble, member, pod)
        if followed is None:
            _report(ctx, UnplannedEvent(UnplannedKind.MEMBER_DOWN, names=(member.name,)))
        return followed

    if update:
        text = f"The rolling update of {update} restarts {member.name}"
        _report(ctx, UnplannedEvent(UnplannedKind.UPDATE, update, names=(member.name,)), text)
        return None

    gone_since = member.gone_since or ctx.now
    if ctx.now - gone_since < CAUSE_DELAY:
        return replace(member, gone_since=gone_since)
    _report(ctx, UnplannedEvent(UnplannedKind.MEMBER_DOWN, names=(member.name,)))
    return None


def _is_established(ctx: StepContext, pod: Pod) -> bool:
    period = ctx.state.observed.stable_periods.get(pod.uid)
    has_joined = period is not None and ctx.now - period.since >= JOIN_SECONDS
    was_added = ctx.name_pod(pod) in ctx.state.observed.surroundings.added
    if was_added and not has_joined:
        return False

    report = ctx.snapshot.reports.get(pod.uid)
    return not pod.is_terminating and report is not None and report.has_serving_role


def _get_start_time(ensemble: Ensemble, pod: Pod) -> float | None:
    return pod.get_start_time(ensemble.get_owner_group(pod).container)


def _follow_member(ctx: StepContext, ensemble: Ensemble, member: WatchedMember, pod: Pod) -> WatchedMember | None:
    """Return the member's updated record, or None if it has restarted or is down. Without quorum, all are LOOKING."""
    if member.started is not None and _get_start_time(ensemble, pod) != member.started:
        return None

    report = ctx.snapshot.reports.get(pod.uid)
    mode = report.mode if report is not None else ServerMode.UNKNOWN
    has_quorum = ctx.state.observed.quorums[ensemble.key].health == QuorumHealth.QUORUM
    is_left_out = has_quorum and mode in (ServerMode.LOOKING, ServerMode.READ_ONLY)
    if mode is not ServerMode.UNREACHABLE and not is_left_out:
        return replace(member, down_since=None)

    since = member.down_since if member.down_since is not None else ctx.now
    return replace(member, down_since=since) if ctx.now - since < DOWN_AFTER else None


def _track_outage(ctx: StepContext, ensemble: Ensemble) -> None:
    observation = ctx.state.observed.quorums[ensemble.key]
    outages = dict(ctx.state.observed.surroundings.outages)
    if observation.health == QuorumHealth.QUORUM:
        outages.pop(ensemble.key, None)
    elif observation.health == QuorumHealth.NO_QUORUM:
        outage = outages.get(ensemble.key) or OpenOutage(ctx.now)
        outages[ensemble.key] = _count_outage(ctx, ensemble, outage)
    elif ensemble.key in outages:  # time in an unknown state is not counted
        is_unplanned = outages[ensemble.key].counted_until is not None
        outages[ensemble.key] = OpenOutage(since=ctx.now, counted_until=ctx.now if is_unplanned else None)
    ctx.update_observed(surroundings=replace(ctx.state.observed.surroundings, outages=outages))


def _count_outage(ctx: StepContext, ensemble: Ensemble, outage: OpenOutage) -> OpenOutage:
    """Count the outage as unplanned up to now, unless it is still explained. Return its updated record."""
    event = UnplannedEvent(UnplannedKind.OUTAGE, ctx.qualify_name(ensemble.namespace, ensemble.name))
    if outage.counted_until is not None:
        add_unplanned(ctx, replace(event, seconds=ctx.now - outage.counted_until))
    elif _is_outage_explained(ctx, ensemble, ctx.now - outage.since):
        return outage
    else:
        _report(ctx, replace(event, count=1, seconds=ctx.now - outage.since))
    return replace(outage, counted_until=ctx.now)


def _is_outage_explained(ctx: StepContext, ensemble: Ensemble, seconds: float) -> bool:
    """Return whether the user accepted the outage, slow polls may feign it, or it is the run's own election."""
    if _has_accepted_outage(ctx, ensemble):
        return True
    if ctx.state.observed.quorums[ensemble.key].late and seconds < TIMEOUT_OUTAGE_SECONDS:
        return True

    # A run that was resumed during the election has seen no leader, so it cannot tell whether it evicted one.
    may_have_evicted_leader = ensemble.key not in ctx.state.observed.leaders and ctx.run.degraded_since is not None
    is_election = may_have_evicted_leader or is_in_planned_election(ctx, ensemble)
    return is_election and seconds < PLANNED_ELECTION_SECONDS


def _track_reboots(ctx: StepContext) -> None:
    targets = (observation.value for observation in ctx.snapshot.target_nodes.values() if observation.value is not None)
    current = ctx.run.node
    boot_ids = dict(ctx.state.observed.surroundings.boot_ids)
    maintained_uid = current.uid if current is not None and current.step in TRACKED_STEPS else ""

    rebooted: list[str] = []
    for node in (*(ctx.snapshot.nodes.value or ()), *targets):
        known = boot_ids.get(node.uid, frozenset[str]())
        if node.info.boot_id and node.info.boot_id not in known:
            boot_ids[node.uid] = known | {node.info.boot_id}
            if known and node.uid != maintained_uid:
                rebooted.append(node.name)

    ctx.update_observed(surroundings=replace(ctx.state.observed.surroundings, boot_ids=boot_ids))
    if rebooted:
        _report(ctx, UnplannedEvent(UnplannedKind.REBOOT, names=tuple(rebooted)))


def _track_landed_pods(ctx: StepContext) -> None:
    node = ctx.run.node
    if node is None or not (pods := list_landed_pods(ctx)):
        return

    event = UnplannedEvent(UnplannedKind.POD_LANDED, node.name)
    known = _find_same(ctx.run.unplanned, event).names
    names = tuple(pod.key.qualified_name for pod in pods if pod.key.qualified_name not in known)
    if names:
        _report(ctx, replace(event, names=names))


def _report(ctx: StepContext, event: UnplannedEvent, text: str = "") -> None:
    ctx.note(event.kind.value, f"Warning: {text or event.describe()}")
    add_unplanned(ctx, event)


def _find_same(events: Iterable[UnplannedEvent], event: UnplannedEvent) -> UnplannedEvent:
    """Return the event of the same kind and subject, or an empty one."""
    matches = (other for other in events if (other.kind, other.subject) == (event.kind, event.subject))
    return next(matches, UnplannedEvent(event.kind, event.subject))


def add_unplanned(ctx: StepContext, event: UnplannedEvent) -> None:
    """Add the event to the run, merged with the earlier ones of its kind and subject."""
    events = ctx.run.unplanned
    old = _find_same(events, event)
    names = tuple(dict.fromkeys((*old.names, *event.names)))
    merged = replace(old, names=names, count=old.count + event.count, seconds=old.seconds + event.seconds)

    if old in events:
        ctx.update_run(unplanned=tuple(merged if other is old else other for other in events))
    else:
        ctx.update_run(unplanned=(*events, merged))
