"""The text of `zktui status`."""

import sys
from collections.abc import Sequence

from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import TextColumn, format_table
from zktui.cli.styled_text import format_paragraph, get_styled_width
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
from zktui.core.zookeeper.styles import get_quorum_style, get_role_style
from zktui.core.zookeeper.types import Member
from zktui.maintenance.model.read_errors import find_list_failure
from zktui.session import Session
from zktui.util.document import UNKNOWN, WARNING, Paragraph, Styled, Text, TextStyle, build_section
from zktui.util.text import format_age, join_names, sanitize


def format_status(view: ClusterView, diagnosis: Diagnosis, session: Session) -> str:
    blocks = [_format_ensemble(ensemble, view, diagnosis[ensemble.key]) for ensemble in view.ensembles]
    return "\n\n".join([_format_sentence(("context ", Styled(session.context.name, TextStyle.STRONG))), *blocks])


def _format_ensemble(view: EnsembleView, cluster_view: ClusterView, problems: Sequence[Problem]) -> str:
    name = Styled(f"{view.ensemble.namespace}/{view.ensemble.name}", TextStyle.STRONG)
    verdict = Styled(format_quorum(view), get_quorum_style(view.quorum))
    lines = [format_paragraph(verdict, get_styled_width(sys.stdout), head=(name, "   "))]
    # The first line already states a problem of the quorum.
    lines += [_format_details(problem) for problem in problems if problem.code in QUORUM_CODES]

    pods_known = find_list_failure(cluster_view, SourceKind.PODS) is None
    if pods_known:
        lines.append(_format_members(view.members, cluster_view))
    else:
        lines.append(_format_sentence("Members unknown: cannot list pods", UNKNOWN))
    if text := format_problems([problem for problem in problems if problem.code not in QUORUM_CODES]):
        lines.append(text)
    lines += _format_notes(view.members)
    lines += [
        _format_sentence(message, WARNING) for message in remote_voters.describe_remote_voters(view.remote_voters)
    ]

    lines += [_format_budget(budget) for budget in view.budgets]
    if not pods_known or find_list_failure(cluster_view, SourceKind.BUDGETS) is not None:
        lines.append(_format_sentence("PDB unknown", UNKNOWN))
    if find_list_failure(cluster_view, SourceKind.NODES) is not None:
        lines.append(_format_sentence("Cordoned nodes unknown: cannot list nodes", UNKNOWN))
    if (gap := find_counter_gap(view.members)) is not None:
        lines.append(_format_sentence(Styled(f"{gap.describe()}.", TextStyle.MUTED)))
    return "\n".join(lines)


def _format_sentence(text: Text, mark: Text = "") -> str:
    return format_for_stdout((build_section("", Paragraph(text, mark)),))


def format_problems(problems: Sequence[Problem]) -> str:
    return format_for_stdout((build_section("", iter_problem_blocks(problems)),))


def _format_details(problem: Problem) -> str:
    return format_for_stdout((build_section("", iter_detail_blocks(problem)),))


def _format_budget(budget: DisruptionBudget) -> str:
    counts = f"{budget.current_healthy} healthy, minimum {budget.desired_healthy}, {budget.expected_pods} expected"
    style = TextStyle.GOOD if budget.allows_eviction else TextStyle.WARNING
    return _format_sentence(
        (f"PDB {budget.name} ", Styled(f"allows {budget.describe_allowed()}", style), f" ({counts})")
    )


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
        lines.append(_format_sentence(f"{subject}{note}", WARNING))
    return lines


def _format_members(members: Sequence[Member], view: ClusterView) -> str:
    nodes = {node.name: node for node in view.nodes}

    def format_node(member: Member) -> Text:
        node = nodes.get(member.pod.node)
        cordon = " (cordoned)" if node is not None and node.unschedulable else ""
        return member.pod.node or "-", Styled(cordon, TextStyle.WARNING)

    def format_pod_age(member: Member) -> str:
        return "-" if member.pod.created_at is None else format_age(view.timestamp - member.pod.created_at)

    def format_connections(member: Member) -> str:
        return _format_optional(member.report.connections)

    return format_table(
        members,
        TextColumn("MEMBER", lambda member: Styled(member.pod.name, TextStyle.STRONG)),
        TextColumn("ROLE", lambda member: Styled(member.report.mode.label, get_role_style(member))),
        TextColumn("ID", lambda member: _format_optional(member.myid), align_right=True),
        TextColumn("NODE", format_node),
        TextColumn("READY", _format_readiness),
        TextColumn("ZXID", lambda member: _format_optional(member.report.zxid)),
        TextColumn("LAG", lambda member: _format_deviation(member.lag), align_right=True),
        TextColumn("CONNS", format_connections, align_right=True, is_minor=True),
        TextColumn("RST", lambda member: _format_deviation(member.pod.restarts), align_right=True),
        TextColumn("AGE", format_pod_age, is_minor=True),
        width=get_styled_width(sys.stdout),
    )


def _format_readiness(member: Member) -> Text:
    if member.pod.ready:
        return "yes"
    return Styled("no" if member.pod.status == "Running" else member.pod.status, TextStyle.WARNING)


def _format_deviation(number: int | None) -> Styled:
    """Format a figure that is 0 on a healthy member."""
    return Styled(_format_optional(number), TextStyle.WARNING if number else TextStyle.PLAIN)


def _format_optional(value: object | None) -> str:
    return "-" if value is None else str(value)
