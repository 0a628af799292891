"""The list of all rules in chapter order, and their evaluation."""

from collections.abc import Collection, Iterable, Sequence

from zktui.core.advice.command_hints import format_zktui
from zktui.core.diagnosis.rules.splits import can_advise_resuming
from zktui.core.zookeeper.standalone import describe_separate_data
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import (
    WHOLE_ENSEMBLE,
    Chapter,
    Check,
    CheckEvidence,
    CheckReport,
    CheckResult,
    CheckRule,
    SkippedCheck,
    changes_template,
    take_next_commands,
)
from zktui.operations.checks.resume_flags import list_resume_flags
from zktui.operations.checks.rules.certificate import check_certificate
from zktui.operations.checks.rules.configuration import check_configuration
from zktui.operations.checks.rules.deploy import check_deployment
from zktui.operations.checks.rules.discovery import check_discovery
from zktui.operations.checks.rules.fixes import describe_reverts, filter_needed_commands
from zktui.operations.checks.rules.health import check_health
from zktui.operations.checks.rules.identity import check_identity
from zktui.operations.checks.rules.logging import check_logging
from zktui.operations.checks.rules.maintenance import check_maintenance
from zktui.operations.checks.rules.node_failure import check_node_failure
from zktui.operations.checks.rules.process import check_process
from zktui.operations.checks.rules.process_failure import check_process_failure
from zktui.operations.checks.rules.sanity import check_sanity, list_skipped_write_checks
from zktui.operations.checks.rules.storage import check_storage
from zktui.operations.checks.tutorial_commands import adapt_command
from zktui.safety.gates.data_loss import format_data_loss_code
from zktui.safety.gates.restart_checks import DATA_DIFFERS_COST, DATA_LOSS_COST, SPLIT_COST, describe_restart_cost
from zktui.util.structs import replace
from zktui.util.text import to_sentence

STEPWISE_FIX_ADVICE = " Each command restarts members. Wait for them to rejoin before you run the next."
UNCHECKED_FIX_ADVICE = " The fix restarts members without quorum checks."
RULES: tuple[CheckRule, ...] = (
    check_deployment,
    check_identity,
    check_discovery,
    check_sanity,
    check_storage,
    check_configuration,
    check_logging,
    check_process,
    check_process_failure,
    check_node_failure,
    check_maintenance,
    check_health,
    check_certificate,
)
CONSISTENCY_CODES = ("configuration.command", "configuration.zoo-cfg", "configuration.running")
"""The checks whose remedy is to finish a rollout, or to restart the members that differ."""


def run_checks(inventory: Inventory, chapters: Collection[Chapter] = ()) -> CheckReport:
    """Evaluate the checks of these chapters, or of all chapters if none is given, in order. This does no I/O."""
    checks = _evaluate_rules(inventory)
    cost = _describe_restart_cost(inventory, checks)
    resume_flags = list_resume_flags(inventory, checks)
    if not can_advise_resuming(inventory.ensemble, inventory.members, inventory.config.value):
        cost = SPLIT_COST
        checks = [_drop_restart_advice(check) for check in checks]

    requested = chapters or tuple(Chapter)
    applicable: list[Check] = []
    skipped: list[SkippedCheck] = []
    for check in checks:
        if check.chapter not in requested:
            continue
        if check.inapplicable_reason:
            reason = f"Not applicable: {check.inapplicable_reason}."
            skipped.append(SkippedCheck(check.code, check.chapter, check.title, reason, applies=False))
        elif check.unmeasured_reason is not None:
            reason = f"Not measured: {check.unmeasured_reason}."
            skipped.append(SkippedCheck(check.code, check.chapter, check.title, reason))
        else:
            applicable.append(_adapt_commands(check, inventory, cost, resume_flags))
    skipped += [item for item in list_skipped_write_checks(inventory) if item.chapter in requested]
    return CheckReport(inventory.ensemble.namespace, inventory.ensemble.name, tuple(applicable), tuple(skipped))


def _evaluate_rules(inventory: Inventory) -> list[Check]:
    """Return the checks of all chapters, in order."""
    checks: list[Check] = [check for rule in RULES for check in rule(inventory)]
    if inventory.pods_error:
        # The rules cannot distinguish an ensemble whose pods could not be listed from one without pods.
        evidence = CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"cannot list the pods: {inventory.pods_error}")
        checks = [replace(check, evidence=(evidence,), unknown_advice="", inapplicable_reason="") for check in checks]
    checks = [_drop_unfounded_advice(check) for check in checks]
    return sorted(checks, key=lambda check: check.chapter)


def _drop_unfounded_advice(check: Check) -> Check:
    """Return the check without its advice and its fix if it is unknown and found no problem, since they assume one."""
    results = {item.result for item in check.evidence}
    if check.result is not CheckResult.UNKNOWN or CheckResult.WARN in results:
        return check
    return replace(check, advice=check.unknown_advice, fix_commands=())


def _drop_restart_advice(check: Check) -> Check:
    """Return the check without the advice to restart members, for an ensemble that this could split."""
    warning = f"Restart no member for now. {to_sentence(SPLIT_COST)}"
    if check.code in CONSISTENCY_CODES:
        return replace(check, advice=warning, fix_commands=())
    if any(map(changes_template, check.fix_commands)):
        return replace(check, advice=f"{check.advice} {warning}", fix_commands=())
    return check


def _describe_restart_cost(inventory: Inventory, checks: Iterable[Check]) -> str:
    """Return what it costs now to restart the members without checks. The review has only run for its chapter."""
    ensemble = inventory.ensemble
    preview = inventory.drain_preview.value
    is_volatile = any(check.code == "storage.claims" and check.result is CheckResult.FAIL for check in checks)
    if (is_volatile and len(inventory.pods) == 1) or describe_separate_data(inventory.members):
        return DATA_LOSS_COST
    if inventory.health.data is not None and inventory.health.data.differing:
        return DATA_DIFFERS_COST

    findings = list(inventory.container_findings)
    if preview is not None:
        loss_codes = {format_data_loss_code(pod) for pod in inventory.pods}
        findings += [
            stop for stop in preview.combined.stops if stop.code in loss_codes or stop.ensemble == ensemble.key
        ]
    return describe_restart_cost(inventory.members, inventory.config.value, findings)


def _adapt_commands(check: Check, inventory: Inventory, cost: str, resume_flags: Sequence[str]) -> Check:
    """Return the check with its commands adapted to this ensemble, its controllers and the cost of a restart."""
    ensemble = inventory.ensemble
    commands = filter_needed_commands(inventory, check)
    advice = check.advice
    guard = None
    if any(map(changes_template, commands)):
        if cost:
            advice += f" {to_sentence(cost)}"
        if ensemble.is_statefulset:
            guard = (
                format_zktui("rollout", "pause", ensemble.name, namespace=ensemble.namespace),
                format_zktui("rollout", "resume", ensemble.name, *resume_flags, namespace=ensemble.namespace),
            )
        elif take_next_commands(commands) != commands:
            advice += STEPWISE_FIX_ADVICE
        else:
            advice += UNCHECKED_FIX_ADVICE

    is_patch = any(" patch " in command or changes_template(command) for command in commands)
    return replace(
        check,
        fix_commands=commands,
        advice=advice,
        manual_command=adapt_command(check.manual_command, inventory, can_restart=not cost),
        guard_commands=guard,
        revert_note=describe_reverts(inventory) if is_patch else "",
    )
