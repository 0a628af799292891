"""Faults in how an ensemble is put together: its voter lists, its placement, its PDBs and its annotations."""

from collections.abc import Iterator

from zktui.core.advice.command_hints import format_kubectl, format_zktui, get_connection_flags
from zktui.core.advice.crowding import SPREAD_ACTION
from zktui.core.diagnosis.budget_limit import propose_limit
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Place, Problem, Severity, SubjectKind
from zktui.core.diagnosis.voter_list import UNLISTED_STATE, find_unlisted_members
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.standalone import describe_separate_data
from zktui.util.text import join_names

SEPARATE_DATA = "separate-data"
CROWDED_NODE = "crowded-node"
UNLISTED_MEMBER = "unlisted-member"
NO_BUDGET = "no-pdb"
MULTIPLE_BUDGETS = "multiple-pdbs"
BUDGET_CODES = (NO_BUDGET, MULTIPLE_BUDGETS)


def find_separate_data(facts: Facts) -> Iterator[Problem]:
    if warning := describe_separate_data(facts.view.members):
        yield Problem(
            code=SEPARATE_DATA,
            severity=Severity.CRITICAL,
            kind=SubjectKind.ENSEMBLE,
            subject=facts.ensemble.name,
            summary=warning.removesuffix("."),
            next_step="compare the members' configurations before you restart any.",
            command=_format_check_command(facts),
            place=Place.LOGS,
        )


def find_voter_conflicts(facts: Facts) -> Iterator[Problem]:
    if conflicts := facts.view.voter_conflicts:
        yield Problem(
            code="voter-lists-differ",
            severity=Severity.WARNING,
            kind=SubjectKind.ENSEMBLE,
            subject=facts.ensemble.name,
            summary=f"Members have different voter lists: {'; '.join(conflicts)}",
            next_step="find out which members run an outdated configuration.",
            command=_format_check_command(facts),
        )


def find_unlisted_servers(facts: Facts) -> Iterator[Problem]:
    for member in find_unlisted_members(facts.view.members, facts.view.config):
        yield Problem(
            code=UNLISTED_MEMBER,
            severity=Severity.WARNING,
            kind=SubjectKind.MEMBER,
            subject=member.pod.name,
            summary=f"{member.pod.name} {UNLISTED_STATE}",
            next_step="make the voter list and the number of replicas agree.",
            command=_format_check_command(facts),
        )


def find_crowding(facts: Facts) -> Iterator[Problem]:
    for crowded in facts.view.crowded_nodes:
        yield Problem(
            code=CROWDED_NODE,
            severity=Severity.WARNING,
            kind=SubjectKind.NODE,
            subject=crowded.node,
            summary=f"Losing {crowded.node} loses quorum: it has {len(crowded.pods)} of {crowded.voters} voters",
            evidence=(f"It runs {join_names(crowded.pods)}",),
            next_step=f"{SPREAD_ACTION}.",
            command=crowded.format_command(get_connection_flags()),
            place=Place.NODES,
        )


def find_invalid_overrides(facts: Facts) -> Iterator[Problem]:
    errors = [error for member in facts.view.members for error in member.pod.override.errors]
    for error in dict.fromkeys(errors):
        yield Problem(
            code="invalid-override",
            severity=Severity.WARNING,
            kind=SubjectKind.ENSEMBLE,
            subject=facts.ensemble.name,
            summary=error.removesuffix("."),
            next_step="correct or remove that override.",
            command=format_zktui("status", "--explain", namespace=facts.ensemble.namespace),
        )


def find_budget_problems(facts: Facts) -> Iterator[Problem]:
    view = facts.view
    if not facts.are_budgets_known or not view.members:
        return

    if not view.budgets:
        yield Problem(
            code=NO_BUDGET,
            severity=Severity.WARNING,
            kind=SubjectKind.ENSEMBLE,
            subject=facts.ensemble.name,
            summary="No PDB covers these members. A drain can break quorum",
            next_step=f"add a PDB with {propose_limit(facts.ensemble, view.config).describe()}.",
        )
    elif any(len(find_pod_budgets(member.pod, view.budgets)) > 1 for member in view.members):
        yield Problem(
            code=MULTIPLE_BUDGETS,
            severity=Severity.WARNING,
            kind=SubjectKind.ENSEMBLE,
            subject=facts.ensemble.name,
            summary="Multiple PDBs cover a member. Its eviction always fails",
            next_step="narrow their selectors, so that one PDB covers each member.",
            command=format_kubectl("describe", "pdb", namespace=facts.ensemble.namespace),
        )


def _format_check_command(facts: Facts) -> str:
    return format_zktui("check", "--ensemble", facts.ensemble.name, namespace=facts.ensemble.namespace)
