"""Uncordons the nodes that an ended run has left cordoned. That needs neither a quorum nor the run's Lease."""

import asyncio
from collections.abc import Sequence

from zktui.core.kube.objects import Node
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.run import Run
from zktui.maintenance.service import MaintenanceService
from zktui.safety.lease.holder import parse_holder
from zktui.safety.model.errors import RunStartError
from zktui.tui.maintenance.dialogs import build_line, build_warning
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.util.text import format_count, summarize_names

SCAN_TIMEOUT = 5.0
MAX_LISTED_NODES = 5
UNKNOWN_WARNING = "Cannot check whether someone else has resumed this run or started another."
GROUP_CONFIRMATION = "uncordon"


async def find_other_maintenance_warning(service: MaintenanceService) -> str:
    """Return a warning if someone holds a run's Lease or that is unknown, and otherwise ""."""
    try:
        async with asyncio.timeout(SCAN_TIMEOUT):
            runs = await service.list_unfinished()
    except TimeoutError:
        return UNKNOWN_WARNING
    if held := next((run for run in runs if run.holder and not run.free), None):
        holder = parse_holder(held.holder).identity or held.holder
        return f"{holder} holds the maintenance Lease and may need the cordon."
    return UNKNOWN_WARNING if service.read_failures else ""


def build_dialog(run: Run, nodes: Sequence[Node], other_warning: str) -> ConfirmScreen:
    """Confirm the uncordon. If a node may be down or in use, its name must be typed, or a word for several nodes."""
    names = [node.name for node in nodes]
    is_group = len(names) > 1
    warnings = [other_warning] if other_warning else []
    warnings += _list_node_warnings(run, nodes)

    subject = format_count(len(names), "node") if is_group else names[0]
    lines = [build_line(f"Uncordon {subject}, so that pods can be scheduled there again.", Tone.STRONG)]
    lines += map(build_warning, warnings)
    if is_group:
        lines += [build_line(f"  {name}") for name in names[:MAX_LISTED_NODES]]
    if len(names) > MAX_LISTED_NODES:
        lines.append(build_line(f"  and {len(names) - MAX_LISTED_NODES} more"))

    confirmation = ""
    if warnings:
        confirmation = GROUP_CONFIRMATION if is_group else names[0]
    return ConfirmScreen("Uncordon?", lines, "uncordon", "cancel", confirmation=confirmation, danger=bool(warnings))


def _list_node_warnings(run: Run, nodes: Sequence[Node]) -> list[str]:
    warnings: list[str] = []
    if not_ready := [node.name for node in nodes if node.ready is not True]:
        warnings.append(f"Not Ready: {summarize_names(not_ready, 1)}.")

    names = {node.name for node in nodes}
    unverified = [
        node.name
        for node in run.nodes
        if node.name in names and node.work is not None and node.work.outcome is not WorkOutcome.COMPLETED
    ]
    if unverified:
        warnings.append(f"Maintenance of {summarize_names(unverified, 1)} is incomplete. It may still go down.")
    return warnings


async def uncordon_nodes(service: MaintenanceService, nodes: Sequence[Node], run_id: str) -> str:
    """Uncordon each node, even if another fails. Return a description of the failures, or "" if there are none."""
    errors: list[str] = []
    for node in nodes:
        try:
            await service.set_cordon(node, unschedulable=False, only_run_id=run_id)
        except RunStartError as error:
            errors.append(f"{error.message} {error.hint}".strip())

    if len(errors) > 1:
        return f"{errors[0]} {format_count(len(errors) - 1, 'other node')} also failed."
    return errors[0] if errors else ""
