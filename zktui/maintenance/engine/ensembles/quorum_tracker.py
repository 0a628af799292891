"""Quorum tracking: how many more voters can be lost, and since when the run has left an ensemble degraded.

Each change is journaled with the times of the polls around it, so that a report can give a lower and an upper bound for
an outage instead of false precision. While quorum is lost or unknown, the journal also records a poll every few
seconds, so that the report of a killed run shows how long that lasted.
"""

from collections.abc import Mapping

from zktui.core.advice.crowding import find_crowded_nodes
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, assemble_members
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.engine.ensembles.unplanned import is_in_planned_election
from zktui.maintenance.model.outcome import EnsembleCondition
from zktui.maintenance.model.run import NodeStep, PodRun
from zktui.maintenance.rules.exec_checks import is_outage_accepted
from zktui.maintenance.rules.waived_ensembles import is_waived
from zktui.maintenance.state.run_state import MachineState, QuorumObservation, StepContext
from zktui.safety.gates.down_ensembles import format_down_code, is_ensemble_down
from zktui.safety.journal.event import JournalKind, JsonValue
from zktui.safety.monitor.quorum_periods import get_period_health
from zktui.safety.monitor.quorum_tally import ANNOUNCE_AFTER
from zktui.util.structs import replace
from zktui.util.text import format_duration, summarize_names

JOURNAL_POLL_INTERVAL = 2.0
"""Seconds between two `poll` entries in the journal while quorum is lost or unknown."""


def track_quorum(ctx: StepContext, election_causes: Mapping[EnsembleKey, str]) -> None:
    """Fold the latest snapshot into the run, and journal any change with the update that stopped the leader, if any."""
    _record_configs(ctx)
    quorums = [(ensemble, _evaluate_quorum(ctx, ensemble)) for ensemble in ctx.state.ensembles]
    for ensemble, quorum in quorums:
        _record_quorum(ctx, ensemble, quorum, election_causes[ensemble.key])
    ctx.update_observed(conditions=tuple(_assess_ensemble(ctx, ensemble, quorum) for ensemble, quorum in quorums))

    degraded = any(_has_member_down(ctx, ensemble) and not quorum.is_fully_serving for ensemble, quorum in quorums)
    since = ctx.run.degraded_since if ctx.run.degraded_since is not None else ctx.now
    guarded = [quorum for ensemble, quorum in quorums if not is_waived(ctx.state, ensemble)]
    ctx.update_run(spare=_compute_spare(guarded), degraded_since=since if degraded else None)


def _record_configs(ctx: StepContext) -> None:
    configs = dict(ctx.state.observed.configs)
    for ensemble in ctx.state.ensembles:
        config = ctx.snapshot.get_config(ensemble)
        if config is not None:
            configs[ensemble.key] = config
    ctx.update_observed(configs=configs)


def has_unidentified_member(state: MachineState) -> bool:
    """Return whether a member serves that the last known configuration cannot match to a server.

    A ReplicaSet's new pod has a new name, so it counts as a voter only once it has been asked for its id.
    """
    snapshot = state.snapshot
    if snapshot is None:
        return False

    for ensemble in state.ensembles:
        config = state.observed.configs.get(ensemble.key)
        if config is None or ensemble.is_statefulset:
            continue
        members = assemble_members(snapshot.get_member_pods(ensemble), snapshot.reports, config)
        serving = (member for member in members if member.report.has_serving_role and not member.pod.is_terminating)
        if any(member.server is None and member.pod.uid not in config.server_ids for member in serving):
            return True
    return False


def _evaluate_quorum(ctx: StepContext, ensemble: Ensemble) -> QuorumStatus:
    """Evaluate the quorum with the last known configuration, which is read only for snapshots that decide something."""
    return ctx.snapshot.evaluate_quorum(ensemble, ctx.now, last_config=ctx.state.observed.configs.get(ensemble.key))


def _compute_spare(quorums: list[QuorumStatus]) -> int | None:
    """Return the smallest margin of all ensembles. It is negative without quorum, and None if any is unknown."""
    if not quorums or any(quorum.health is QuorumHealth.UNKNOWN for quorum in quorums):
        return None
    return min(quorum.margin for quorum in quorums)


def _has_member_down(ctx: StepContext, ensemble: Ensemble) -> bool:
    """Return whether a member is down, or may be, because this run evicted it."""
    pods = (pod for pod in ctx.state.iter_pods() if pod.member and pod.ensemble == ensemble.key)
    return any(pod.step.is_possibly_down for pod in pods)


def _assess_ensemble(ctx: StepContext, ensemble: Ensemble, quorum: QuorumStatus) -> EnsembleCondition:
    """Compare the ensemble with its state at the start. A member that waits for a cordon left on request is excused."""
    pods = ctx.snapshot.get_member_pods(ensemble)
    by_name = {pod.key.qualified_name: pod for pod in pods}
    up = {name for name, pod in by_name.items() if _is_up(ctx, pod)}
    up_at_start = _update_start_state(ctx, ensemble, up)
    down = by_name.keys() - up
    if ensemble.is_statefulset:  # only its pods keep their names
        down |= up_at_start - up

    excused = _list_excused_members(ctx, ensemble)
    expected = _count_expected_members(ctx, ensemble, up_at_start, excused)
    has_no_quorum = quorum.health is QuorumHealth.NO_QUORUM
    may_be_down = is_waived(ctx.state, ensemble) or any(pod.outage_accepted for pod in excused)
    is_accepted = quorum.health is not QuorumHealth.QUORUM and may_be_down

    config = ctx.state.observed.configs.get(ensemble.key)
    is_spread = len({pod.node for pod in pods}) == len(pods)
    return EnsembleCondition(
        ctx.qualify_name(ensemble.namespace, ensemble.name),
        _describe_condition(quorum, down),
        is_degraded=not is_accepted and (has_no_quorum or len(up) < expected),
        has_accepted_outage=is_accepted,
        crowded=() if is_spread else find_crowded_nodes(assemble_members(pods, ctx.snapshot.reports, config), config),
    )


def _is_up(ctx: StepContext, pod: Pod) -> bool:
    report = ctx.snapshot.reports.get(pod.uid)
    return not pod.is_terminating and report is not None and report.has_serving_role


def _list_excused_members(ctx: StepContext, ensemble: Ensemble) -> list[PodRun]:
    excused: list[PodRun] = []
    for node in ctx.run.nodes:
        if node.step is NodeStep.LEFT_CORDONED:
            excused += [pod for pod in node.pods if pod.ensemble == ensemble.key and pod.step.is_down]
    return excused


def _count_expected_members(
    ctx: StepContext, ensemble: Ensemble, up_at_start: frozenset[str], excused: list[PodRun]
) -> int:
    expected = len(up_at_start - {pod.key.qualified_name for pod in excused})
    statefulset = ctx.snapshot.get_statefulset(ensemble).value if ensemble.is_statefulset else None
    if statefulset is None:
        return expected
    return min(expected, statefulset.replicas - len(excused))  # it may have been scaled down since


def _describe_condition(quorum: QuorumStatus, down: set[str]) -> str:
    if not down or quorum.health is QuorumHealth.UNKNOWN or quorum.is_fully_serving:
        return describe_quorum(quorum)
    pod_names = (qualified_name.partition("/")[2] for qualified_name in sorted(down))
    return f"{describe_quorum(quorum)}; not up: {summarize_names(pod_names)}"


def _update_start_state(ctx: StepContext, ensemble: Ensemble, up: set[str]) -> frozenset[str]:
    """Return the members that were up at the start. Until the first change, a slow first poll is corrected."""
    known = ctx.state.observed.up_at_start.get(ensemble.key)
    is_untouched = ctx.state.start.part == 1 and all(node.step.is_untouched for node in ctx.run.nodes)
    if known is None or (is_untouched and len(up) > len(known)) or _has_waiver_changed(ctx, ensemble):
        known = frozenset(up)
        ctx.update_observed(up_at_start={**ctx.state.observed.up_at_start, ensemble.key: known})
    return known


def _has_waiver_changed(ctx: StepContext, ensemble: Ensemble) -> bool:
    """Return whether an ensemble that is acknowledged as down has come up, or has gone down without the run's doing."""
    if format_down_code(ensemble) not in ctx.run.plan.options.acknowledged:
        return False
    if is_waived(ctx.state, ensemble):
        return ctx.snapshot.find_leader(ensemble) is not None
    return is_ensemble_down(ctx.snapshot, ensemble) and not _has_member_down(ctx, ensemble)


def _record_quorum(ctx: StepContext, ensemble: Ensemble, quorum: QuorumStatus, update: str) -> None:
    old = ctx.state.observed.quorums.get(ensemble.key)
    new = _build_observation(ctx, ensemble, quorum, old)
    description = f"Quorum unconfirmed: {quorum.describe_late()}" if quorum.late else describe_quorum(quorum)
    missing_for = ctx.now - new.missing_since if new.missing_since is not None else 0.0
    if missing_for >= ANNOUNCE_AFTER:  # The line is late, and the quorum can be back within the same second.
        description += f" (for the last {format_duration(int(missing_for))})"
    text = ctx.label_ensemble(ensemble, description)
    routine = old is None or is_waived(ctx.state, ensemble) or not _is_news(ctx, ensemble, old, new)

    if old is None or _has_changed(old, new):
        data = _change_to_json(ensemble, quorum, old, new)
        if update:
            data["update"] = update
        if is_in_planned_election(ctx, ensemble):
            data["plannedElection"] = True
        ctx.record(JournalKind.QUORUM, text, data=data, routine=routine)
    else:
        is_due = quorum.health is not QuorumHealth.QUORUM and ctx.now - old.journaled_at >= JOURNAL_POLL_INTERVAL
        if is_due or not routine:
            ctx.record(JournalKind.POLL, text, data={"polled": [*new.poll_window]}, routine=routine)
        else:
            new = replace(new, journaled_at=old.journaled_at)

    ctx.update_observed(quorums={**ctx.state.observed.quorums, ensemble.key: new})


def _build_observation(
    ctx: StepContext, ensemble: Ensemble, quorum: QuorumStatus, old: QuorumObservation | None
) -> QuorumObservation:
    # A run acts on timeouts as on a loss, which is the safe side. Its report tells them apart by `late`.
    health = get_period_health(quorum)
    new = QuorumObservation(
        health=health.value,
        serving=quorum.serving,
        leader=quorum.leader,
        poll_window=(ctx.snapshot.at, ctx.now),
        late=bool(quorum.late),
        journaled_at=ctx.now,
    )
    if health is QuorumHealth.QUORUM:
        return new

    since = old.missing_since if old is not None and old.missing_since is not None else ctx.now
    was_announced = old is not None and old.is_announced
    is_accepted = any(is_outage_accepted(node, ensemble) for node in ctx.run.nodes)
    is_outage = is_accepted and quorum.health is QuorumHealth.NO_QUORUM  # neither an election nor a slow poll
    is_announced = was_announced or is_outage or ctx.now - since >= ANNOUNCE_AFTER
    return replace(new, missing_since=since, is_announced=is_announced)


def _has_changed(old: QuorumObservation, new: QuorumObservation) -> bool:
    """Return whether the observations differ in more than the passage of time."""
    aged = replace(old, poll_window=new.poll_window, journaled_at=new.journaled_at, is_announced=new.is_announced)
    return aged != new


def _change_to_json(
    ensemble: Ensemble, quorum: QuorumStatus, old: QuorumObservation | None, new: QuorumObservation
) -> dict[str, JsonValue]:
    return {
        "ensemble": f"{ensemble.namespace}/{ensemble.name}",
        "health": new.health,
        "serving": quorum.serving,
        "voters": quorum.voters,
        "enough": quorum.has_enough_voters,
        "late": new.late,
        "leader": quorum.leader,
        "epoch": quorum.epoch,
        "reading": [*new.poll_window],
        "before": [*old.poll_window] if old is not None else None,
    }


def _is_news(ctx: StepContext, ensemble: Ensemble, old: QuorumObservation, new: QuorumObservation) -> bool:
    """Return whether the quorum has now been missing for long, or is back after the user was told of its loss."""
    outage = ctx.state.observed.surroundings.outages.get(ensemble.key)
    ends_unplanned_outage = outage is not None and outage.counted_until is not None and new.missing_since is None
    return ends_unplanned_outage or new.is_announced != old.is_announced


def describe_quorum(quorum: QuorumStatus) -> str:
    """Describe the quorum status. An unknown status has no counts, because the unreachable voters may be serving."""
    if quorum.health is QuorumHealth.UNKNOWN:
        return f"Quorum unknown: {quorum.reason}"
    counts = f"{quorum.serving}/{quorum.voters} up" if quorum.voters else "voter count unknown"
    if quorum.health is QuorumHealth.NO_QUORUM:
        return f"No quorum ({counts}): {quorum.reason}"
    return f"{counts}, leader {quorum.leader}" if quorum.leader else f"{counts}, leader slow to respond"
