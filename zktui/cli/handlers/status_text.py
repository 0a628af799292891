"""The text of `zktui status`."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.output import TextColumn, format_table
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.document import iter_detail_blocks, iter_problem_blocks
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.quorum_loss import QUORUM_CODES
from zktui.core.discovery import remote_voters
from zktui.core.health.unmeasured import find_counter_gap
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.standalone import describe_separate_servers
from zktui.core.zookeeper.types import Member
from zktui.maintenance.model.read_errors import find_list_failure
from zktui.session import Session
from zktui.util.document import build_section
from zktui.util.text import format_age, join_names, sanitize


def format_status(view: ClusterView, diagnosis: Diagnosis, session: Session) -> str:
    blocks = [_format_ensemble(ensemble, view, diagnosis[ensemble.key]) for ensemble in view.ensembles]
    return "\n\n".join([f"context {sanitize(session.context.name)}", *blocks])


def _format_ensemble(view: EnsembleView, cluster_view: ClusterView, problems: Sequence[Problem]) -> str:
    lines = [f"{sanitize(view.ensemble.namespace)}/{sanitize(view.ensemble.name)}   {format_quorum(view)}"]
    # The first line already states a problem of the quorum.
    lines += [_format_details(problem) for problem in problems if problem.code in QUORUM_CODES]

    pods_known = find_list_failure(cluster_view, SourceKind.PODS) is None
    lines.append(_format_members(view.members, cluster_view) if pods_known else "? Members unknown: cannot list pods")
    if text := format_problems([problem for problem in problems if problem.code not in QUORUM_CODES]):
        lines.append(text)
    lines += _format_notes(view.members)
    lines += [f"! {sanitize(message)}" for message in remote_voters.describe_remote_voters(view.remote_voters)]

    lines += [_format_budget(budget) for budget in view.budgets]
    if not pods_known or find_list_failure(cluster_view, SourceKind.BUDGETS) is not None:
        lines.append("? PDB unknown")
    if find_list_failure(cluster_view, SourceKind.NODES) is not None:
        lines.append("? Cordoned nodes unknown: cannot list nodes")
    if (gap := find_counter_gap(view.members)) is not None:
        lines.append(f"{sanitize(gap.describe())}.")
    return "\n".join(lines)


def format_problems(problems: Sequence[Problem]) -> str:
    return format_document((build_section("", iter_problem_blocks(problems)),))


def _format_details(problem: Problem) -> str:
    return format_document((build_section("", iter_detail_blocks(problem)),))


def _format_budget(budget: DisruptionBudget) -> str:
    counts = f"{budget.current_healthy} healthy, minimum {budget.desired_healthy}, {budget.expected_pods} expected"
    return f"PDB {sanitize(budget.name)} allows {budget.describe_allowed()} ({counts})"


def format_quorum(view: EnsembleView) -> str:
    """Format the quorum state and the count of voters. A voter whose state is unknown is never counted as down."""
    quorum = view.quorum
    if describe_separate_servers(view.members):
        return "QUORUM UNKNOWN: separate standalone servers"

    count = _format_voter_count(view)
    leader = f", leader {quorum.leader}" if quorum.leader else ""
    if quorum.health is QuorumHealth.QUORUM:
        crowded = join_names((node.node for node in view.crowded_nodes), conjunction="or")
        exception = f", but not that of {crowded}" if view.crowded_nodes and quorum.failure_tolerance else ""
        return sanitize(f"Quorum: {count}{leader}; {quorum.describe()}{exception}")
    state = "NO QUORUM" if quorum.health is QuorumHealth.NO_QUORUM else "QUORUM UNKNOWN"
    return sanitize(f"{state}: {quorum.reason}; {count}{leader}")


def _format_voter_count(view: EnsembleView) -> str:
    quorum = view.quorum
    if not quorum.voters:
        return "voter count unknown"
    if quorum.health is QuorumHealth.UNKNOWN:
        return f"{quorum.voters} voters"

    unknown = _count_unknown_voters(view)
    if not unknown:
        return f"{quorum.serving}/{quorum.voters} up"
    if not quorum.serving:
        return f"{quorum.voters} voters ({unknown} unknown)"
    return f"{quorum.serving}/{quorum.voters} up ({unknown} unknown)"


def _count_unknown_voters(view: EnsembleView) -> int:
    if view.config is None:
        return 0
    remote_members = [remote.member for remote in view.remote_voters if remote.member is not None]
    unknown_ids = {member.myid for member in (*view.members, *remote_members) if member.is_unknown}
    voter_ids = {server.myid for server in view.config.voters}
    return len(unknown_ids & voter_ids)


def _format_notes(members: Sequence[Member]) -> list[str]:
    """Format each distinct note on how members serve clients, with the members and the source that it comes from."""
    pods_by_note: dict[str, list[str]] = {}
    for member in members:
        note = member.report.note
        if note:
            is_usual_source = member.report.source in ("", "srvr") and not member.report.tls_only
            text = note if is_usual_source else f"{note} (source: {member.report.source})"
            pods_by_note.setdefault(text, []).append(member.pod.name)

    lines: list[str] = []
    for note, names in pods_by_note.items():
        subject = "" if len(names) == len(members) else f"{join_names(names)}: "
        lines.append(f"! {subject}{sanitize(note)}")
    return lines


def _format_members(members: Sequence[Member], view: ClusterView) -> str:
    nodes = {node.name: node for node in view.nodes}

    def format_node(member: Member) -> str:
        node = nodes.get(member.pod.node)
        return (member.pod.node or "-") + (" (cordoned)" if node is not None and node.unschedulable else "")

    def format_pod_age(member: Member) -> str:
        return "-" if member.pod.created_at is None else format_age(view.timestamp - member.pod.created_at)

    return format_table(
        members,
        TextColumn("MEMBER", lambda member: member.pod.name),
        TextColumn("ROLE", lambda member: member.report.mode.label),
        TextColumn("ID", lambda member: _format_optional(member.myid), align_right=True),
        TextColumn("NODE", format_node),
        TextColumn("READY", _format_readiness),
        TextColumn("ZXID", lambda member: _format_optional(member.report.zxid)),
        TextColumn("LAG", lambda member: _format_optional(member.lag), align_right=True),
        TextColumn("CONNS", lambda member: _format_optional(member.report.connections), align_right=True),
        TextColumn("RST", lambda member: str(member.pod.restarts), align_right=True),
        TextColumn("AGE", format_pod_age),
    )


def _format_readiness(member: Member) -> str:
    if member.pod.ready:
        return "yes"
    return "no" if member.pod.status == "Running" else member.pod.status


def _format_optional(value: object | None) -> str:
    return "-" if value is None else str(value)
