"""Builds the plan's document: the verdict, then blockers and warnings, then one table of the nodes in drain order."""

from collections.abc import Iterator

from zktui.core.advice import command_hints
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.planner.document.details import build_details
from zktui.maintenance.planner.document.findings import build_finding_blocks, get_remedy, list_findings
from zktui.maintenance.planner.document.order_table import build_order_table
from zktui.maintenance.planner.document.procedure import build_brief_procedure, describe_procedure
from zktui.maintenance.planner.document.verdict import build_verdict, describe_cost
from zktui.maintenance.state.journal_metadata import format_option_flags, options_to_json
from zktui.safety.model.finding import FindingLevel, RemedyKind
from zktui.safety.review.clients import SESSION_TIMEOUT_CODE
from zktui.util.document import (
    BULLET,
    Block,
    Command,
    Document,
    Hint,
    Paragraph,
    Section,
    Styled,
    TextStyle,
    build_section,
)
from zktui.util.text import to_sentence

DETAILS_KEY = "v"
OPTIONS_KEY = "o"
_DESCRIBED_OPTIONS = ("hold", "acknowledged", "exec", "until", "hold_timeout", "no_wait_for", "yes")
"""The options that are described in words or beside their findings, rather than as flags."""


def build_plan_document(plan: Plan, *, explain: bool = False) -> Document:
    """Build the whole document. `explain` lists all nodes and repeated findings, and adds the simulation."""
    *overview, _ = build_overview(plan, explain=explain, brief=plan.options.has_work and not explain)
    verdict = build_verdict(plan)
    summary = Paragraph(Styled(verdict.summary, verdict.kind.style))
    options = _describe_options(plan.options, label="Options: ")  # Here they take two lines less than as a section.
    heading = build_section("", summary, Paragraph(describe_cost(plan)), options)
    details = build_details(plan) if explain else ()
    return (heading, *overview, *details)


def build_overview(plan: Plan, *, explain: bool, offer: Hint | None = None, brief: bool = False) -> Document:
    """Build the sections between the verdict and the details. `offer` is a further hint below the table.

    What would read the same for every cluster is left to `explain`.
    """
    blockers = _build_problems("Blockers", plan, FindingLevel.STOP, explain=explain)
    options = build_section("Options", _describe_options(plan.options))
    if plan.nodes and all(node.is_missing for node in plan.nodes):  # There is no drain to describe.
        return blockers, options

    # The notes on nodes and other pods repeat the table, and the details have them.
    notes = [item for item in list_findings(plan, FindingLevel.INFO) if item.noun in ("", "member")]

    unfold = None
    if plan.steps and not explain:
        unfold = Hint("show the simulation and all details", DETAILS_KEY, "--explain")

    if brief:
        procedure = build_brief_procedure(plan)
    else:
        procedure = build_section("What will happen", describe_procedure(plan, explain=explain))
    return (
        blockers,
        _build_problems("Warnings", plan, FindingLevel.WARN, explain=explain),
        build_section("Drain order", build_order_table(plan, complete=explain), _describe_order(plan), unfold, offer),
        procedure,
        build_section("Client impact", _describe_clients(plan)),
        build_section("Notes", build_finding_blocks(plan, notes, complete=explain)),
        options,
    )


def _build_problems(title: str, plan: Plan, level: FindingLevel, *, explain: bool) -> Section:
    items = list_findings(plan, level)
    needs_option = level is FindingLevel.STOP and any(
        item.finding.remedy_kind is RemedyKind.OPTION and "--" in get_remedy(item.finding) for item in items
    )
    hint = Hint("change the options", OPTIONS_KEY) if needs_option else None
    return build_section(title, build_finding_blocks(plan, items, complete=explain), hint)


def _describe_order(plan: Plan) -> Iterator[Block]:
    yield from (Paragraph(to_sentence(text), BULLET) for text in (*plan.order_reasons, plan.savings) if text)


def _describe_clients(plan: Plan) -> Iterator[Block]:
    """Advise on the pods that do not linger. There is no advice if all do."""
    impact = plan.client_impact
    if impact is None or not impact.not_lingering:
        return
    yield Paragraph(impact.describe())
    if all(finding.code != SESSION_TIMEOUT_CODE for finding in plan.findings):  # That finding has the same remedy.
        yield Paragraph("To see whether they can linger, and how:")
        namespaces = sorted({member.pod.namespace for node in plan.nodes for member in node.members})
        for namespace in namespaces:
            yield Command(command_hints.format_zktui("check", "process-failure", namespace=namespace), indent=1)


def _describe_options(options: Options, label: str = "") -> Paragraph | None:
    """List the options that differ from their defaults, unless they are described elsewhere."""
    values = {name: value for name, value in options_to_json(options).items() if name not in _DESCRIBED_OPTIONS}
    flags = format_option_flags(values)
    return Paragraph((label, Styled(" ".join(flags), TextStyle.WARNING))) if flags else None
