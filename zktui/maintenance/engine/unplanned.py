"""Tracks what happens during a run without the run intending it, so that its output and its outcome name it."""

from __future__ import annotations

import math
from collections.abc import Iterable

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.engine.node_health import TRACKED_STEPS
from zktui.maintenance.gates.exec_checks import is_outage_accepted, list_landed_pods
from zktui.maintenance.gates.rollout_in_progress import find_outdated_pods
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.report.outages import TIMEOUT_OUTAGE_SECONDS
from zktui.maintenance.state.run_state import OpenOutage, StepContext, WatchedMember
from zktui.util.structs import replace

DOWN_AFTER = 5.0
"""Seconds for which a running member must be out of its ensemble to count as down. One slow poll proves nothing."""
PLANNED_ELECTION_SECONDS = 20.0
"""Seconds without quorum that the run's own eviction of the leader explains."""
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
    updates, outdated = set(seen.updates), dict(seen.outdated)
    for ensemble in ctx.state.ensembles:
        for group in ensemble.parts:
            name = ctx.qualify_name(group.namespace, group.owner_names[0])
            pods = find_outdated_pods(ctx.snapshot, ensemble, group, was_updating=name in updates)
            if pods is None:
                updates.discard(name)
                continue
            if name not in updates:
                _report(ctx, UnplannedEvent(UnplannedKind.UPDATE, name))
                # Its first pod may already be gone.
                present = {pod.uid for pod in ctx.snapshot.get_member_pods(ensemble)}
                outdated |= {
                    u: name for u, m in seen.members.items() if m.ensemble == ensemble.key and u not in present
                }
            updates.add(name)
            outdated.update((pod.uid, name) for pod in pods)
    ctx.update_observed(surroundings=replace(seen, updates=frozenset(updates), outdated=outdated))


def find_election_cause(ctx: StepContext, ensemble: Ensemble) -> str:
    """Return the workload whose rolling update has stopped the ensemble's last known leader, or "" if none has."""
    leader = ctx.state.observed.leaders.get(ensemble.key)
    if leader is None or leader.uid in ctx.state.drain.evicted:
        return ""
    is_running = any(p.uid == leader.uid and not p.is_terminating for p in ctx.snapshot.get_member_pods(ensemble))
    return "" if is_running else ctx.state.observed.surroundings.outdated.get(leader.uid, "")


def record_succession(ctx: StepContext, ensemble: Ensemble) -> None:
    seen = ctx.state.observed.surroundings
    ctx.update_observed(surroundings=replace(seen, succeeded_at={**seen.succeeded_at, ensemble.key: ctx.now}))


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
    statefulset, seen = ctx.snapshot.get_statefulset(group).value, ctx.state.observed.surroundings
    if statefulset is None:
        return
    old, new = seen.replicas.get(statefulset.uid, statefulset.replicas), statefulset.replicas
    subject = ctx.qualify_name(statefulset.namespace, statefulset.name)
    indexes = range(min(old, new), max(old, new))[:MAX_NAMED_MEMBERS]
    names = tuple(f"{subject}-{statefulset.first_ordinal + index}" for index in indexes)
    seen = replace(seen, replicas={**seen.replicas, statefulset.uid: new})
    if new > old:
        seen = replace(seen, added=seen.added.union(names))
    elif new < old:
        seen = replace(
            seen, removed=seen.removed.union(u for u, member in seen.members.items() if member.name in names)
        )
    ctx.update_observed(surroundings=seen)
    if names:
        _report(ctx, UnplannedEvent(UnplannedKind.SCALE_UP if new > old else UnplannedKind.SCALE_DOWN, subject, names))


def _track_members(ctx: StepContext, ensemble: Ensemble) -> None:
    observation = ctx.snapshot.pods.get(ensemble.key)
    if observation is None or observation.value is None:
        return
    pods = {pod.uid: pod for pod in ctx.snapshot.get_member_pods(ensemble)}
    watched = dict(ctx.state.observed.surroundings.members)
    for uid, member in ctx.state.observed.surroundings.members.items():
        if member.ensemble != ensemble.key:
            continue
        del watched[uid]
        if uid in ctx.state.drain.evicted or uid in ctx.state.observed.surroundings.removed:
            continue
        pod, update = pods.get(uid), ctx.state.observed.surroundings.outdated.get(uid, "")
        is_gone, gone_since = pod is None or pod.is_terminating, member.gone_since or ctx.now
        if is_gone and not update and ctx.now - gone_since < CAUSE_DELAY:
            watched[uid] = replace(member, gone_since=gone_since)
        elif pod is None or is_gone:
            kind = UnplannedKind.UPDATE if update else UnplannedKind.MEMBER_DOWN
            text = f"The rolling update of {update} restarts {member.name}" if update else ""
            _report(ctx, UnplannedEvent(kind, update, (member.name,)), text)
        elif (followed := _follow_member(ctx, ensemble, member, pod)) is not None:
            watched[uid] = followed
        else:
            _report(ctx, UnplannedEvent(UnplannedKind.MEMBER_DOWN, names=(member.name,)))
    for pod in (pod for pod in pods.values() if _is_established(ctx, pod)):
        watched[pod.uid] = WatchedMember(ctx.name_pod(pod), ensemble.key, _get_start_time(ensemble, pod))
    ctx.update_observed(surroundings=replace(ctx.state.observed.surroundings, members=watched))


def _is_established(ctx: StepContext, pod: Pod) -> bool:
    report, period = ctx.snapshot.reports.get(pod.uid), ctx.state.observed.stable_periods.get(pod.uid)
    if ctx.name_pod(pod) in ctx.state.observed.surroundings.added and (
        period is None or ctx.now - period.since < JOIN_SECONDS
    ):
        return False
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
    observation, outages = ctx.state.observed.quorums[ensemble.key], dict(ctx.state.observed.surroundings.outages)
    if observation.health == QuorumHealth.QUORUM:
        outages.pop(ensemble.key, None)
    elif observation.health == QuorumHealth.NO_QUORUM:
        outage = outages.get(ensemble.key) or OpenOutage(ctx.now)
        event = UnplannedEvent(UnplannedKind.OUTAGE, ctx.qualify_name(ensemble.namespace, ensemble.name))
        if outage.counted_until is not None:
            add_unplanned(ctx, replace(event, seconds=ctx.now - outage.counted_until))
            outage = replace(outage, counted_until=ctx.now)
        elif not _is_outage_explained(ctx, ensemble, ctx.now - outage.since):
            _report(ctx, replace(event, count=1, seconds=ctx.now - outage.since))
            outage = replace(outage, counted_until=ctx.now)
        outages[ensemble.key] = outage
    elif (outage := outages.get(ensemble.key)) is not None:  # time in an unknown state is not counted
        outages[ensemble.key] = OpenOutage(ctx.now, ctx.now if outage.counted_until is not None else None)
    ctx.update_observed(surroundings=replace(ctx.state.observed.surroundings, outages=outages))


def _is_outage_explained(ctx: StepContext, ensemble: Ensemble, seconds: float) -> bool:
    """Return whether the user accepted the outage, slow polls may feign it, or it is the run's own election."""
    if any(is_outage_accepted(node, ensemble) for node in ctx.run.nodes):
        return True
    if ctx.state.observed.quorums[ensemble.key].late and seconds < TIMEOUT_OUTAGE_SECONDS:
        return True
    leader = ctx.state.observed.leaders.get(ensemble.key)  # unknown if the run was resumed during the election
    evicted_leader = leader.uid in ctx.state.drain.evicted if leader is not None else ctx.run.degraded_since is not None
    # A poll can see the successor before its followers. One that loses its quorum again stops being the leader.
    age = ctx.now - ctx.state.observed.surroundings.succeeded_at.get(ensemble.key, -math.inf)
    is_forming = age < PLANNED_ELECTION_SECONDS and ctx.snapshot.find_leader(ensemble) is not None
    return (evicted_leader or is_forming) and seconds < PLANNED_ELECTION_SECONDS


def _track_reboots(ctx: StepContext) -> None:
    targets = (observation.value for observation in ctx.snapshot.target_nodes.values() if observation.value is not None)
    current, boot_ids = ctx.run.node, dict(ctx.state.observed.surroundings.boot_ids)
    expected = current.uid if current is not None and current.step in TRACKED_STEPS else ""
    rebooted: list[str] = []
    for node in (*(ctx.snapshot.nodes.value or ()), *targets):
        known = boot_ids.get(node.uid, frozenset[str]())
        if node.info.boot_id and node.info.boot_id not in known:
            boot_ids[node.uid] = known | {node.info.boot_id}
            rebooted += [node.name] if known and node.uid != expected else []
    ctx.update_observed(surroundings=replace(ctx.state.observed.surroundings, boot_ids=boot_ids))
    if rebooted:
        _report(ctx, UnplannedEvent(UnplannedKind.REBOOT, names=tuple(rebooted)))


def _track_landed_pods(ctx: StepContext) -> None:
    node = ctx.run.node
    if node is None or not (pods := list_landed_pods(ctx)):
        return
    event = UnplannedEvent(UnplannedKind.POD_LANDED, node.name)
    known = _find_same(ctx.run.unplanned, event).names
    if names := tuple(name for pod in pods if (name := f"{pod.namespace}/{pod.name}") not in known):
        _report(ctx, replace(event, names=names))


def _report(ctx: StepContext, event: UnplannedEvent, text: str = "") -> None:
    ctx.note(event.kind.value, f"Warning: {text or event.describe()}")
    add_unplanned(ctx, event)


def _find_same(events: Iterable[UnplannedEvent], event: UnplannedEvent) -> UnplannedEvent:
    """Return the event of the same kind and subject, or an empty one."""
    matches = (e for e in events if (e.kind, e.subject) == (event.kind, event.subject))
    return next(matches, UnplannedEvent(event.kind, event.subject))


def add_unplanned(ctx: StepContext, event: UnplannedEvent) -> None:
    """Add the event to the run, merged with the earlier ones of its kind and subject."""
    events = ctx.run.unplanned
    old = _find_same(events, event)
    names = tuple(dict.fromkeys((*old.names, *event.names)))
    merged = replace(old, names=names, count=old.count + event.count, seconds=old.seconds + event.seconds)
    ctx.update_run(unplanned=tuple(merged if e is old else e for e in events) if old in events else (*events, merged))
