"""Who serves, reading by reading: how many more voters may be lost, and since when the run itself exposes an ensemble.

Each change goes to the journal with the moments of the readings around it, so that a report can say how long an outage
was at least and at most, and not more exactly than was looked. While quorum is lost or unknown, the journal also
records a poll every few seconds, so that the report of a killed run knows how long that lasted.
"""

from __future__ import annotations

from msgspec.structs import replace

from zktui.core.diagnosis.late_replies import describe_late_members, list_late_members
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import JsonValue
from zktui.maintenance.state.run_state import Seen, Turn

JOURNAL_POLL_EVERY = 2.0
"""Seconds between two `poll` entries in the journal while quorum is lost or unknown."""


def watch_quorum(turn: Turn) -> None:
    """Fold the newest reading into `Run.spare` and `Run.exposed_since`, and tell the journal what has changed."""
    configs = {e.key: config for e in turn.state.ensembles if (config := turn.facts.config(e)) is not None}
    turn.set(configs={**turn.state.configs, **configs})
    quorums = [(ensemble, _quorum(turn, ensemble)) for ensemble in turn.state.ensembles]
    for ensemble, quorum in quorums:
        _tell(turn, ensemble, quorum)
    exposed = any(_away(turn, ensemble) and not quorum.is_fully_serving for ensemble, quorum in quorums)
    since = turn.run.exposed_since if turn.run.exposed_since is not None else turn.now
    turn.set_run(spare=_spare([quorum for _, quorum in quorums]), exposed_since=since if exposed else None)


def _quorum(turn: Turn, ensemble: Ensemble) -> QuorumStatus:
    """As just read, by the newest configuration that was: it is not asked for while nothing is decided."""
    listed = turn.facts.pods.get(ensemble.key)
    config = turn.state.configs.get(ensemble.key)
    if listed is None or listed.value is None:
        voters = len(config.voters) if config is not None else 0
        return QuorumStatus(QuorumHealth.UNKNOWN, voters, 0, reason=listed.why if listed is not None else "not read")
    pods = turn.facts.members_pods(ensemble)
    return evaluate_quorum(assemble_members(pods, turn.facts.reports, config), config, turn.now)


def _spare(quorums: list[QuorumStatus]) -> int | None:
    """Of the ensemble that can spare the fewest; below 0 when there is no quorum; None when one is not known."""
    if not quorums or any(quorum.health is QuorumHealth.UNKNOWN for quorum in quorums):
        return None
    return min(quorum.margin for quorum in quorums)


def _away(turn: Turn, ensemble: Ensemble) -> bool:
    """A member is away, or on its way, because this run evicted it."""
    pods = (pod for node in turn.run.nodes for pod in node.pods if pod.member and pod.ensemble == ensemble.key)
    return any(pod.step.maybe_away for pod in pods)


def _tell(turn: Turn, ensemble: Ensemble, quorum: QuorumStatus) -> None:
    old = turn.state.seen.get(ensemble.key)
    reading = (turn.facts.at, turn.now)
    late: list[str] = []
    if quorum.health is QuorumHealth.NO_QUORUM:
        config = turn.state.configs.get(ensemble.key)
        members = assemble_members(turn.facts.members_pods(ensemble), turn.facts.reports, config)
        late = list_late_members(members, config, turn.now)
    new = Seen(quorum.health.value, quorum.serving, quorum.leader, reading, bool(late), turn.now)
    if old is not None and replace(old, reading=reading, journaled_at=turn.now) == new:
        if quorum.health is not QuorumHealth.QUORUM and turn.now - old.journaled_at >= JOURNAL_POLL_EVERY:
            turn.say("poll", f"{ensemble.name}: no change since the last poll", data={"polled": [*reading]})
        else:
            new = replace(new, journaled_at=old.journaled_at)
        turn.set(seen={**turn.state.seen, ensemble.key: new})
        return
    turn.set(seen={**turn.state.seen, ensemble.key: new})
    data: dict[str, JsonValue] = {
        "ensemble": f"{ensemble.namespace}/{ensemble.name}",
        "health": new.health,
        "serving": quorum.serving,
        "voters": quorum.voters,
        "enough": quorum.has_enough_voters,
        "late": new.late,
        "leader": quorum.leader,
        "epoch": quorum.epoch,
        "reading": [*reading],
        "before": [*old.reading] if old is not None else None,
    }
    text = describe_late_members(late) if late else who_serves(quorum)
    turn.say("quorum", f"{ensemble.name}: {text}", data=data)


def who_serves(quorum: QuorumStatus) -> str:
    """What was counted is told only where it is an answer: of voters that were not heard, nobody knows."""
    if quorum.health is QuorumHealth.UNKNOWN:
        return f"who serves is not known: {quorum.reason}"
    counted = f"{quorum.serving} of {quorum.voters} voters serve" if quorum.voters else "voter count unknown"
    if quorum.health is QuorumHealth.NO_QUORUM:
        return f"{counted}, no quorum: {quorum.reason}"
    return f"{counted}, {quorum.leader} leads" if quorum.leader else f"{counted}, and a leader that answers late"
