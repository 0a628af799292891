"""The JSON document of `zktui status`."""

from collections.abc import Sequence

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.diagnose import Diagnosis, add_note
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules import topology
from zktui.core.diagnosis.rules.members import POD_NOT_CREATED, VOTER_WITHOUT_POD
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget, Node
from zktui.core.zookeeper.quorum import resolve_voter_view
from zktui.core.zookeeper.standalone import describe_separate_servers
from zktui.core.zookeeper.types import EnsembleConfig, Member
from zktui.maintenance.model.read_errors import find_list_failure
from zktui.session import Session
from zktui.util.text import to_sentence
lazy from zktui.safety.journal.event import JsonValue

type JsonObject = dict[str, JsonValue]

_WARNING_CODES = (topology.SEPARATE_DATA, topology.CROWDED_NODE, topology.UNLISTED_MEMBER, VOTER_WITHOUT_POD)
"""The problems that `warnings` lists. Scripts may rely on it being empty for all others."""


def build_status_document(view: ClusterView, diagnosis: Diagnosis, session: Session) -> JsonObject:
    """Return the JSON document of `zktui status -o json`. Its keys are stable."""
    nodes_known = find_list_failure(view, SourceKind.NODES) is None
    return {
        "apiVersion": "zktui/v1",
        "kind": "Status",
        "context": session.context.name,
        "ensembles": [_build_ensemble_document(ensemble, view, diagnosis[ensemble.key]) for ensemble in view.ensembles],
        "nodes": [_build_node_document(node) for node in view.nodes] if nodes_known else None,
        "stale": [kind.value for kind in view.list_stale_sources()],
    }


def _build_ensemble_document(view: EnsembleView, cluster_view: ClusterView, problems: Sequence[Problem]) -> JsonObject:
    quorum = view.quorum
    pods_known = find_list_failure(cluster_view, SourceKind.PODS) is None
    budgets_known = find_list_failure(cluster_view, SourceKind.BUDGETS) is None
    members = [add_note(member, problems) for member in view.members]
    refused = [problem for problem in problems if problem.code == POD_NOT_CREATED]

    return {
        "namespace": view.ensemble.namespace,
        "name": view.ensemble.name,
        "uid": view.key.uid,
        "quorum": {
            "health": quorum.health.value,
            "voters": quorum.voters,
            "serving": quorum.serving,
            "majority": quorum.majority,
            "canLose": quorum.failure_tolerance,
            "mayGo": [*quorum.weighted.removable_ids] if quorum.weighted is not None else None,
            "epoch": quorum.epoch,
            "message": describe_separate_servers(view.members) or quorum.describe(),
        },
        "problems": [build_problem_document(problem) for problem in problems],
        "warnings": [to_sentence(problem.message) for problem in problems if problem.code in _WARNING_CODES],
        "leader": quorum.leader or None,
        "members": [_build_member_document(member, view.config) for member in members] if pods_known else None,
        "creationFailures": [{"name": problem.subject, "message": problem.explanation} for problem in refused],
        "budgets": [_build_budget_document(budget) for budget in view.budgets]
        if pods_known and budgets_known
        else None,
    }


def build_problem_document(problem: Problem) -> JsonObject:
    evidence: list[JsonValue] = [*problem.evidence]
    if problem.quote is not None:
        evidence.append(problem.quote.describe())
    return {
        "code": problem.code,
        "severity": problem.severity.value,
        "subjectKind": problem.kind.value,
        "subject": problem.subject,
        "message": problem.message,
        "reason": problem.cause.reason if problem.cause is not None else None,
        "evidence": evidence,
        "next": problem.next_step if problem.caution is None else f"{problem.next_step} {problem.caution}",
        "command": problem.command,
    }


def _build_member_document(member: Member, config: EnsembleConfig | None) -> JsonObject:
    pod = member.pod
    report = member.report
    voters = resolve_voter_view(member, config).voters if config is not None else None
    return {
        "pod": pod.name,
        "uid": pod.uid,
        "node": pod.node or None,
        "role": report.mode.value,
        "myid": member.myid,
        "countsVoters": [*sorted(voters)] if voters else None,
        "ready": pod.ready,
        "status": pod.status,
        "restarts": pod.restarts,
        "zxid": None if report.zxid is None else f"0x{int(report.zxid):x}",
        "lag": member.lag,
        "connections": report.connections,
        "latencyMs": None if report.latency is None else report.latency[1],
        "version": report.version or None,
        "source": report.source or None,
        "message": report.error or None,
        "note": report.note or None,
    }


def _build_budget_document(budget: DisruptionBudget) -> JsonObject:
    return {
        "name": budget.name,
        "disruptionsAllowed": budget.disruptions_allowed,
        "currentHealthy": budget.current_healthy,
        "desiredHealthy": budget.desired_healthy,
        "expectedPods": budget.expected_pods,
        "minAvailable": budget.min_available or None,
        "maxUnavailable": budget.max_unavailable or None,
        "unhealthyPodEvictionPolicy": budget.unhealthy_policy,
        "current": budget.is_current,
    }


def _build_node_document(node: Node) -> JsonObject:
    return {"name": node.name, "uid": node.uid, "ready": node.ready, "unschedulable": node.unschedulable}
