"""Serialize a report as one JSON document or as self-contained JSON lines. The keys are stable."""

from collections.abc import Iterator

from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.core.kube.unstructured import dump_json
from zktui.maintenance.report.blind_spots import BlindSpot, sum_seconds
from zktui.maintenance.report.model import BudgetPoint, EvictionRecord, NodeTimeline, RunReport
from zktui.maintenance.report.node_work import NodeEvidence
from zktui.maintenance.state.journal_metadata import parse_context
from zktui.maintenance.state.lease_format import node_info_to_json
from zktui.safety.journal.event import JournalEvent, JsonValue
from zktui.safety.model.client_impact import PROBE_LIMITS
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN, Outage
from zktui.safety.monitor.quorum_periods import Election, QuorumPeriod

JsonObject = dict[str, JsonValue]


def encode_report(report: RunReport) -> JsonObject:
    """Return the report as one document. Times are seconds since the epoch, and unknown values are null."""
    return {
        "apiVersion": "zktui/v1",
        **_encode_summary(report),
        "nodes": [_encode_node(node) for node in report.nodes],
        "moves": [_encode_eviction(move) for move in report.moves],
        "unwatched": [_encode_blind_spot(spot) for spot in report.unwatched],
        "unprobed": [_encode_blind_spot(spot) for spot in report.unprobed],
        "elections": [_encode_election(election) for election in report.elections],
        "outages": [_encode_outage(outage) for outage in report.outages],
        "quorums": [_encode_quorum(period) for period in report.quorums],
        "budget": [_encode_budget(point) for point in report.budget_points],
        "probe": _encode_probe(report.probe),
        "replies": [_encode_message(message) for message in report.replies],
        "words": [_encode_message(message) for message in report.messages],
    }


def to_jsonl(report: RunReport) -> str:
    """Return the report as JSON lines, each with a `kind`. The first line summarizes the whole run."""
    return "".join(dump_json(line) + "\n" for line in _iter_lines(report))


def _iter_lines(report: RunReport) -> Iterator[JsonObject]:
    yield _encode_summary(report)
    for kind, items in (
        ("node", [_encode_node(node) for node in report.nodes]),
        ("move", [_encode_eviction(move) for move in report.moves]),
        ("unwatched", [_encode_blind_spot(spot) for spot in report.unwatched]),
        ("unprobed", [_encode_blind_spot(spot) for spot in report.unprobed]),
        ("election", [_encode_election(election) for election in report.elections]),
        ("outage", [_encode_outage(outage) for outage in report.outages]),
        ("quorum", [_encode_quorum(period) for period in report.quorums]),
        ("budget", [_encode_budget(point) for point in report.budget_points]),
        ("session", [_encode_session(session) for session in report.probe.sessions] if report.probe else []),
        ("gap", [_encode_gap(gap) for gap in report.probe.gaps] if report.probe else []),
        ("reply", [_encode_message(message) for message in report.replies]),
        ("word", [_encode_message(message) for message in report.messages]),
    ):
        for item in items:
            yield {"kind": kind, **item}


def _encode_summary(report: RunReport) -> JsonObject:
    context = parse_context(report.plan)
    has_poll_count = report.poll_count and report.all_polls_counted
    was_interrupted = report.probe is not None and report.probe.unmeasured > 0
    fully_probed = not report.unprobed and not report.remote_parts and not was_interrupted
    fully_polled = has_poll_count and not report.unwatched
    return {
        "kind": "Report",
        "run": report.run_id,
        "who": report.user,
        "context": context.name if context is not None else None,
        "status": report.status,
        "message": report.message,
        "began": report.started_at,
        "ended": report.ended_at,
        "parts": report.parts,
        "partsElsewhere": report.remote_parts,
        "unwatchedSeconds": round(sum_seconds(report.unwatched), 3),
        "notes": [*report.notes],
        "plan": {**report.plan},
        "membersMoved": len(report.member_moves),
        "electionsSeen": len(report.elections),
        "belowMajority": _encode_outage_bounds(report, BELOW_MAJORITY),
        "withoutLeader": _encode_outage_bounds(report, LEADERLESS),
        "notKnown": _encode_outage_bounds(report, QUORUM_UNKNOWN),
        # This is unknown if part of the run was not probed. `probe` has the figures for the rest.
        "longestGap": round(report.probe.longest_gap, 3) if report.probe and fully_probed else None,
        "probeLimits": PROBE_LIMITS if report.probe else None,
        "readings": report.poll_count if has_poll_count else None,
        "widestStep": report.max_poll_interval if fully_polled else None,
        **report.outcome.to_json(),
    }


def _encode_outage_bounds(report: RunReport, kind: str) -> JsonObject:
    min_seconds, max_seconds = report.sum_outage_seconds(kind)
    return {"atLeast": round(min_seconds, 3), "atMost": round(max_seconds, 3) if max_seconds is not None else None}


def _encode_blind_spot(spot: BlindSpot) -> JsonObject:
    return {"from": spot.started_at, "to": spot.ended_at, "seconds": round(spot.seconds, 3)}


def _encode_node(node: NodeTimeline) -> JsonObject:
    return {
        "node": node.name,
        "cordoned": node.cordoned_at,
        "drained": node.drained_at,
        "held": node.held_at,
        "uncordoned": node.uncordoned_at,
        "verified": node.verified_at,
        "maintenance": _encode_evidence(node.evidence) if node.evidence is not None else None,
    }


def _encode_evidence(evidence: NodeEvidence) -> JsonObject:
    command: JsonObject = {
        "attempts": evidence.attempts,
        "status": evidence.exec_status,
        "exitCode": evidence.exit_code,
    }
    return {
        "outcome": evidence.outcome or None,
        "exec": command if evidence.exec_status else None,
        "ready": evidence.ready,
        "deleted": evidence.gone,
        "heartbeatAge": evidence.heartbeat_age,
        "bootIdChanged": evidence.boot_id_changed,
        "before": node_info_to_json(evidence.before) if evidence.before is not None else None,
        "after": node_info_to_json(evidence.after) if evidence.after is not None else None,
        "checks": [
            {"check": result.check.value, "status": result.status.value, "detail": result.detail}
            for result in evidence.checks
        ],
    }


def _encode_eviction(move: EvictionRecord) -> JsonObject:
    return {
        "namespace": move.namespace,
        "pod": move.pod,
        "uid": move.uid,
        "member": move.is_member,
        "from": move.node,
        "to": move.new_node or None,
        "evicted": move.evicted_at,
        "gone": move.deleted_at,
        "verified": move.rejoined_at,
        "replies": [*move.replies],
    }


def _encode_election(election: Election) -> JsonObject:
    return {
        "time": election.timestamp,
        "ensemble": election.ensemble,
        "leader": election.leader,
        "before": election.previous_leader,
        "epoch": election.epoch,
        "update": election.update or None,
    }


def _encode_outage(outage: Outage) -> JsonObject:
    return {
        "time": outage.timestamp,
        "ensemble": outage.ensemble,
        "what": outage.kind,
        "atLeast": round(outage.min_seconds, 3),
        "atMost": round(outage.max_seconds, 3) if outage.max_seconds is not None else None,
        "over": outage.has_ended,
        "planned": outage.is_planned,
    }


def _encode_quorum(period: QuorumPeriod) -> JsonObject:
    return {
        "time": period.timestamp,
        "ensemble": period.ensemble,
        "health": period.health,
        "serving": period.serving,
        "voters": period.voters,
        "leader": period.leader or None,
        "epoch": period.epoch,
    }


def _encode_budget(point: BudgetPoint) -> JsonObject:
    return {
        "time": point.timestamp,
        "namespace": point.namespace or None,
        "budget": point.budget,
        "disruptionsAllowed": point.allowed,
        "currentHealthy": point.current,
        "desiredHealthy": point.desired,
        "expectedPods": point.expected,
    }


def _encode_probe(probe: ProbeSummary | None) -> JsonValue:
    if probe is None:
        return None
    return {
        "operations": probe.operations,
        "failures": probe.failures,
        "longestGap": round(probe.longest_gap, 3),
        "unmeasuredSeconds": round(probe.unmeasured, 3),
        "sessions": [_encode_session(session) for session in probe.sessions],
        "gaps": [_encode_gap(gap) for gap in probe.gaps],
    }


def _encode_session(session: ProbeSession) -> JsonObject:
    return {
        "namespace": session.namespace,
        "session": session.home,
        "through": session.through or None,
        "operations": session.operations,
        "failures": session.failures,
        "longestGap": round(session.longest_gap, 3),
        "expired": session.expired,
        "writes": session.writes,
        "lostWrites": session.lost_writes,
        "refused": session.refused,
    }


def _encode_gap(gap: ProbeGap) -> JsonObject:
    return {
        "time": gap.timestamp,
        "seconds": round(gap.seconds, 3),
        "namespace": gap.namespace or None,
        "session": gap.session,
        "lost": gap.lost_member or None,
        "found": gap.next_member or None,
        "message": gap.error,
    }


def _encode_message(message: JournalEvent) -> JsonObject:
    document: JsonObject = {"time": message.timestamp, "kind": message.kind, "text": message.text}
    if message.node:
        document["node"] = message.node
    if message.pod:
        document["pod"] = message.pod
    return document
