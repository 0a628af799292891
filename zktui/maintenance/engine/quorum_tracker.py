"""Quorum tracking: how many more voters can be lost, and since when the run has left an ensemble degraded.

Each change is journaled with the times of the polls around it, so that a report can give a lower and an upper bound for
an outage instead of false precision. While quorum is lost or unknown, the journal also records a poll every few
seconds, so that the report of a killed run shows how long that lasted.
"""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core.crowding import find_crowded_nodes
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, assemble_members, evaluate_quorum
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.model.outcome import EnsembleCondition
from zktui.maintenance.model.run import JournalKind, JsonValue, NodeStep
from zktui.maintenance.state.run_state import QuorumObservation, StepContext
from zktui.util.structs import replace
from zktui.util.text import summarize_names

JOURNAL_POLL_INTERVAL = 2.0
"""Seconds between two `poll` entries in the journal while quorum is lost or unknown."""
ANNOUNCE_AFTER = 5.0
"""Seconds after which a lost or unknown quorum is more than an election or a slow poll."""


def track_quorum(ctx: StepContext, election_causes: Mapping[EnsembleKey, str]) -> None:
    """Fold the latest snapshot into the run, and journal any change with the update that stopped the leader, if any."""
    configs = {e.key: config for e in ctx.state.ensembles if (config := ctx.snapshot.get_config(e)) is not None}
    ctx.update_observed(configs={**ctx.state.observed.configs, **configs})
    quorums = [(ensemble, _evaluate_quorum(ctx, ensemble)) for ensemble in ctx.state.ensembles]
    for ensemble, quorum in quorums:
        _record_quorum(ctx, ensemble, quorum, election_causes[ensemble.key])
    ctx.update_observed(conditions=tuple(_assess_ensemble(ctx, ensemble, quorum) for ensemble, quorum in quorums))
    degraded = any(_has_member_down(ctx, ensemble) and not quorum.is_fully_serving for ensemble, quorum in quorums)
    since = ctx.run.degraded_since if ctx.run.degraded_since is not None else ctx.now
    ctx.update_run(spare=_compute_spare([quorum for _, quorum in quorums]), degraded_since=since if degraded else None)


def _evaluate_quorum(ctx: StepContext, ensemble: Ensemble) -> QuorumStatus:
    """Evaluate the quorum with the last known configuration, which is read only for snapshots that decide something."""
    ensemble_pods = ctx.snapshot.pods.get(ensemble.key)
    config = ctx.state.observed.configs.get(ensemble.key)
    if ensemble_pods is None or ensemble_pods.value is None:
        voters = len(config.voters) if config is not None else 0
        problem = QuorumReason(QuorumCause.PODS_UNREAD, error=ensemble_pods.reason if ensemble_pods else "not read")
        return QuorumStatus(QuorumHealth.UNKNOWN, voters, 0, problem=problem)
    pods = ctx.snapshot.get_member_pods(ensemble)
    return evaluate_quorum(assemble_members(pods, ctx.snapshot.reports, config), config, ctx.now)


def _compute_spare(quorums: list[QuorumStatus]) -> int | None:
    """Return the smallest margin of all ensembles. It is negative without quorum, and None if any is unknown."""
    if not quorums or any(quorum.health is QuorumHealth.UNKNOWN for quorum in quorums):
        return None
    return min(quorum.margin for quorum in quorums)


def _has_member_down(ctx: StepContext, ensemble: Ensemble) -> bool:
    """Return whether a member is down, or may be, because this run evicted it."""
    pods = (pod for node in ctx.run.nodes for pod in node.pods if pod.member and pod.ensemble == ensemble.key)
    return any(pod.step.is_possibly_down for pod in pods)


def _assess_ensemble(ctx: StepContext, ensemble: Ensemble, quorum: QuorumStatus) -> EnsembleCondition:
    """Compare the ensemble with its state at the start. A member that waits for a cordon left on request is excused."""
    pods, reports = ctx.snapshot.get_member_pods(ensemble), ctx.snapshot.reports
    names = {f"{pod.namespace}/{pod.name}": pod for pod in pods}
    up = {n for n, p in names.items() if not p.is_terminating and p.uid in reports and reports[p.uid].has_serving_role}
    at_start = _update_start_state(ctx, ensemble, up)
    left_cordoned = (node for node in ctx.run.nodes if node.step is NodeStep.LEFT_CORDONED)
    waiting = [p for node in left_cordoned for p in node.pods if p.ensemble == ensemble.key and p.step.is_down]
    expected = len(at_start - {f"{p.pod.namespace}/{p.pod.name}" for p in waiting})
    if ensemble.is_statefulset and (statefulset := ctx.snapshot.get_statefulset(ensemble).value) is not None:
        expected = min(expected, statefulset.replicas - len(waiting))  # it may have been scaled down since
    has_no_quorum = quorum.health is QuorumHealth.NO_QUORUM
    is_accepted = quorum.health is not QuorumHealth.QUORUM and any(pod.outage_accepted for pod in waiting)
    down = (names.keys() | at_start if ensemble.is_statefulset else names.keys()) - up
    config = ctx.state.observed.configs.get(ensemble.key)
    is_spread = len({pod.node for pod in pods}) == len(pods)
    return EnsembleCondition(
        ctx.qualify_name(ensemble.namespace, ensemble.name),
        _describe_condition(quorum, down),
        is_degraded=not is_accepted and (has_no_quorum or len(up) < expected),
        has_accepted_outage=is_accepted,
        crowded=() if is_spread else find_crowded_nodes(assemble_members(pods, reports, config), config),
    )


def _describe_condition(quorum: QuorumStatus, down: set[str]) -> str:
    if not down or quorum.health is QuorumHealth.UNKNOWN or quorum.is_fully_serving:
        return describe_quorum(quorum)
    return f"{describe_quorum(quorum)}; not up: {summarize_names(name.partition('/')[2] for name in sorted(down))}"


def _update_start_state(ctx: StepContext, ensemble: Ensemble, up: set[str]) -> frozenset[str]:
    """Return the members that were up at the start. Until the first change, a slow first poll is corrected."""
    known = ctx.state.observed.up_at_start.get(ensemble.key)
    is_untouched = ctx.state.start.part == 1 and all(node.step.is_untouched for node in ctx.run.nodes)
    if known is None or (is_untouched and len(up) > len(known)):
        known = frozenset(up)
        ctx.update_observed(up_at_start={**ctx.state.observed.up_at_start, ensemble.key: known})
    return known


def _record_quorum(ctx: StepContext, ensemble: Ensemble, quorum: QuorumStatus, update: str) -> None:
    old = ctx.state.observed.quorums.get(ensemble.key)
    poll_window = (ctx.snapshot.at, ctx.now)
    # A run acts on timeouts as on a loss, which is the safe side. Its report tells them apart by `late`.
    health = QuorumHealth.NO_QUORUM if quorum.late else quorum.health
    new = QuorumObservation(health.value, quorum.serving, quorum.leader, poll_window, bool(quorum.late), ctx.now)
    if health is not QuorumHealth.QUORUM:
        since = old.missing_since if old is not None and old.missing_since is not None else ctx.now
        new = replace(new, missing_since=since, is_announced=ctx.now - since >= ANNOUNCE_AFTER)
    text = f"Quorum unconfirmed: {quorum.describe_late()}" if quorum.late else describe_quorum(quorum)
    text, routine = ctx.label_ensemble(ensemble, text), old is None or not _is_news(ctx, ensemble, old, new)
    if old and replace(old, poll_window=poll_window, journaled_at=ctx.now, is_announced=new.is_announced) == new:
        is_due = quorum.health is not QuorumHealth.QUORUM and ctx.now - old.journaled_at >= JOURNAL_POLL_INTERVAL
        if is_due or not routine:
            ctx.record(JournalKind.POLL, text, data={"polled": [*poll_window]}, routine=routine)
        else:
            new = replace(new, journaled_at=old.journaled_at)
        ctx.update_observed(quorums={**ctx.state.observed.quorums, ensemble.key: new})
        return
    ctx.update_observed(quorums={**ctx.state.observed.quorums, ensemble.key: new})
    data: dict[str, JsonValue] = {
        "ensemble": f"{ensemble.namespace}/{ensemble.name}",
        "health": new.health,
        "serving": quorum.serving,
        "voters": quorum.voters,
        "enough": quorum.has_enough_voters,
        "late": new.late,
        "leader": quorum.leader,
        "epoch": quorum.epoch,
        "reading": [*poll_window],
        "before": [*old.poll_window] if old is not None else None,
    }
    if update:
        data["update"] = update
    ctx.record(JournalKind.QUORUM, text, data=data, routine=routine)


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
