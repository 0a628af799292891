"""Quorum tracking: how many more voters can be lost, and since when the run has left an ensemble degraded.

Each change is journaled with the times of the polls around it, so that a report can give a lower and an upper bound for
an outage instead of false precision. While quorum is lost or unknown, the journal also records a poll every few
seconds, so that the report of a killed run shows how long that lasted.
"""

from __future__ import annotations

from msgspec.structs import replace

from zktui.core.diagnosis.late_replies import describe_late_members, list_late_members
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import JsonValue
from zktui.maintenance.state.run_state import QuorumObservation, StepContext

JOURNAL_POLL_INTERVAL = 2.0
"""Seconds between two `poll` entries in the journal while quorum is lost or unknown."""


def track_quorum(ctx: StepContext) -> None:
    """Fold the latest snapshot into `Run.spare` and `Run.degraded_since`, and journal any change."""
    configs = {e.key: config for e in ctx.state.ensembles if (config := ctx.snapshot.get_config(e)) is not None}
    ctx.update(configs={**ctx.state.configs, **configs})
    quorums = [(ensemble, _evaluate_quorum(ctx, ensemble)) for ensemble in ctx.state.ensembles]
    for ensemble, quorum in quorums:
        _record_quorum(ctx, ensemble, quorum)
    degraded = any(_has_member_down(ctx, ensemble) and not quorum.is_fully_serving for ensemble, quorum in quorums)
    since = ctx.run.degraded_since if ctx.run.degraded_since is not None else ctx.now
    ctx.update_run(spare=_compute_spare([quorum for _, quorum in quorums]), degraded_since=since if degraded else None)


def _evaluate_quorum(ctx: StepContext, ensemble: Ensemble) -> QuorumStatus:
    """Evaluate the quorum with the last known configuration, which is read only for snapshots that decide something."""
    ensemble_pods = ctx.snapshot.pods.get(ensemble.key)
    config = ctx.state.configs.get(ensemble.key)
    if ensemble_pods is None or ensemble_pods.value is None:
        voters = len(config.voters) if config is not None else 0
        reason = ensemble_pods.reason if ensemble_pods is not None else "not read"
        return QuorumStatus(QuorumHealth.UNKNOWN, voters, 0, reason=reason)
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


def _record_quorum(ctx: StepContext, ensemble: Ensemble, quorum: QuorumStatus) -> None:
    old = ctx.state.quorum_observations.get(ensemble.key)
    poll_window = (ctx.snapshot.at, ctx.now)
    late: list[str] = []
    if quorum.health is QuorumHealth.NO_QUORUM:
        config = ctx.state.configs.get(ensemble.key)
        members = assemble_members(ctx.snapshot.get_member_pods(ensemble), ctx.snapshot.reports, config)
        late = list_late_members(members, config, ctx.now)
    new = QuorumObservation(quorum.health.value, quorum.serving, quorum.leader, poll_window, bool(late), ctx.now)
    if old is not None and replace(old, poll_window=poll_window, journaled_at=ctx.now) == new:
        if quorum.health is not QuorumHealth.QUORUM and ctx.now - old.journaled_at >= JOURNAL_POLL_INTERVAL:
            ctx.record("poll", ctx.label_ensemble(ensemble, "Quorum state unchanged"), data={"polled": [*poll_window]})
        else:
            new = replace(new, journaled_at=old.journaled_at)
        ctx.update(quorum_observations={**ctx.state.quorum_observations, ensemble.key: new})
        return
    ctx.update(quorum_observations={**ctx.state.quorum_observations, ensemble.key: new})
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
    text = describe_late_members(late) if late else describe_quorum(quorum)
    ctx.record("quorum", ctx.label_ensemble(ensemble, text), data=data)


def describe_quorum(quorum: QuorumStatus) -> str:
    """Describe the quorum status. An unknown status has no counts, because the unreachable voters may be serving."""
    if quorum.health is QuorumHealth.UNKNOWN:
        return f"Quorum unknown: {quorum.reason}"
    counts = f"{quorum.serving}/{quorum.voters} up" if quorum.voters else "voter count unknown"
    if quorum.health is QuorumHealth.NO_QUORUM:
        return f"No quorum ({counts}): {quorum.reason}"
    return f"{counts}, leader {quorum.leader}" if quorum.leader else f"{counts}, leader slow to respond"
