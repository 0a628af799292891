"""The first line of an incident's summary."""

import math
from collections.abc import Iterator, Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.problem import Problem
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.incident.collect import IncidentEvidence
from zktui.incident.findings import Elections, Findings
from zktui.incident.lifecycles import ROUNDING_SECONDS
from zktui.incident.model import ROLE_KINDS, EventKind, IncidentEvent, get_problem_label
from zktui.incident.quorum_loss import QuorumLoss, StartBasis, get_lost_leader
from zktui.util.document import Styled, TextStyle
from zktui.util.text import format_count, format_duration, summarize_names


def build_headline(
    view: EnsembleView, evidence: IncidentEvidence, findings: Findings, current: Sequence[Problem]
) -> Styled:
    """Say what went wrong, the worst first. A maintenance comes first only if nothing did."""
    sentences = list(_iter_loss_sentences(view, findings.losses))
    style = TextStyle.BAD if sentences else TextStyle.WARNING
    if (loss := findings.worst_loss) is not None and loss.is_leader_silent:
        leader = get_lost_leader(loss, view)
        sentences.append(f"The leader {leader} stopped answering." if leader else "The leader stopped answering.")
    maintenance = list(_iter_maintenance_sentences(findings))

    if findings.elections.other:
        sentences.append(f"{format_count(findings.elections.total, 'leader election')}{qualify(findings.elections)}.")
    if evidence.epoch_rise > findings.elections.total:
        sentences.append(f"The epoch rose by {evidence.epoch_rise}, so elections are missing from the logs.")
    sentences += _iter_problem_sentences(findings)
    if findings.severe and not sentences:
        sentences.append("A member lost its connection to the leader.")
    sentences += _iter_state_sentences(evidence)
    if current and not sentences:
        sentences.append(f"The ensemble has {format_count(len(current), 'problem')} now.")
    if findings.repeated:
        sentences.append(f"The logs repeat {format_count(len(findings.repeated), 'message')} at WARN or ERROR.")
    if sentences:
        return Styled(" ".join([*sentences, *maintenance]), style)

    verdict = _describe_absence(evidence)
    return Styled(" ".join([*maintenance, verdict.text]), verdict.style)


def qualify(elections: Elections) -> str:
    """Return what follows the number of elections, if some of them were expected."""
    parts = {"at the start": elections.at_start, "planned": elections.planned}
    texts = [name if count == elections.total else f"{count} {name}" for name, count in parts.items() if count]
    return f" ({', '.join(texts)})" if texts else ""


def describe_length(losses: Sequence[QuorumLoss]) -> str:
    """Return the total length of the losses, and how well it is known."""
    duration = format_duration(sum(loss.seconds for loss in losses))
    if any(loss.basis.is_lower_bound or loss.ended_at is None for loss in losses):
        return f"at least {duration}"
    if any(loss.basis is StartBasis.TIMEOUT for loss in losses):
        return f"an estimated {duration}"
    return f"about {duration}"


def describe_exit(event: IncidentEvent) -> str:
    clause = event.text[0].lower() + event.text[1:]
    return f"{event.member} {clause}"


def _describe_absence(evidence: IncidentEvidence) -> Styled:
    if evidence.missing:
        return Styled("No incident found, but some sources could not be read.", TextStyle.WARNING)
    if evidence.quiet_members:
        return Styled("The logs say too little to rule out an incident.", TextStyle.WARNING)
    return Styled("No incident found.", TextStyle.GOOD)


def _iter_maintenance_sentences(findings: Findings) -> Iterator[str]:
    if not findings.evictions:
        return
    nodes = summarize_names(dict.fromkeys(eviction.node or eviction.member for eviction in findings.evictions), 2)
    elections = findings.elections
    if elections.planned and not elections.other:
        yield f"Planned maintenance of {nodes}, with {format_count(elections.planned, 'leader election')}."
    else:
        yield f"Planned maintenance of {nodes}."


def _iter_problem_sentences(findings: Findings) -> Iterator[str]:
    """Name the problem with which the main episode began, and then those of the other episodes."""
    if findings.main_episode is None:
        return
    problems = [event for event in findings.severe if not _is_effect_of_loss(event, findings.losses)]
    related = findings.main_episode.select(problems)
    exits = [event for event in related if event.kind is EventKind.EXITED]
    labels = _list_labels(related)

    loss = findings.worst_loss
    if len(exits) > 1:
        yield f"{len(exits)} container exits."
    elif exits:
        yield f"{describe_exit(exits[0])}."
    elif related and loss is not None and related[0].timestamp > (loss.ended_at or math.inf):
        yield f"Afterwards: {summarize_names(labels, 2)}."
    elif len(labels) > 1 and (loss is not None or findings.elections.other):
        yield f"First problem: {labels[0]}."
    elif len(labels) > 1:
        yield f"Problems: {summarize_names(labels, 2)}."
    elif labels:
        yield f"Problem: {labels[0]}."

    if unrelated := [label for label in _list_labels(problems) if label not in labels]:
        yield f"At another time: {summarize_names(unrelated, 2)}."


def _is_effect_of_loss(event: IncidentEvent, losses: Sequence[QuorumLoss]) -> bool:
    """Some readiness probes fail on every member while there is no quorum."""
    if event.kind != "Unhealthy":
        return event.kind in ROLE_KINDS
    return any(loss.started_at - ROUNDING_SECONDS < event.timestamp <= (loss.ended_at or math.inf) for loss in losses)


def _list_labels(events: Sequence[IncidentEvent]) -> list[str]:
    return list(dict.fromkeys(get_problem_label(event.kind) for event in events))


def _iter_state_sentences(evidence: IncidentEvidence) -> Iterator[str]:
    down = [member.name for member in evidence.members if member.is_down and not member.is_silent]
    silent = [member.name for member in evidence.members if member.is_silent]
    for names, state in ((down, "down"), (silent, "unreachable")):
        if names:
            verb = "are" if len(names) > 1 else "is"
            yield f"{summarize_names(names, 3)} {verb} {state} now."


def _iter_loss_sentences(view: EnsembleView, losses: Sequence[QuorumLoss]) -> Iterator[str]:
    """Describe the losses. The current state counts too, because the logs need not show a loss."""
    if view.quorum.late:
        yield "Quorum is unconfirmed now: members are not responding."
    elif view.quorum.health is QuorumHealth.NO_QUORUM:
        yield "The ensemble has no quorum now."
    elif losses and losses[-1].ended_at is None:
        is_restored = view.quorum.health is QuorumHealth.QUORUM
        yield "Quorum was lost and is now restored." if is_restored else "Quorum was lost; no recovery found."
    elif losses:
        total = " in total" if len(losses) > 1 else ""
        yield f"Quorum was lost for {describe_length(losses)}{total}."
