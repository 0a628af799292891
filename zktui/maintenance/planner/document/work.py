"""Describes --exec and --until: the command for each node, the condition to wait for, and the node checks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.options import NodeCheck, Options, Until
from zktui.maintenance.model.plan import Plan
from zktui.util.document import Command, Paragraph, Styled, TextStyle
from zktui.util.redact import redact_secrets
from zktui.util.text import format_age, format_count

_CONDITIONS = {
    Until.REBOOTED: "a new boot ID, Ready, and a fresh heartbeat",
    Until.REPLACED: "the Node is deleted, and its members have rejoined",
}


def build_work_blocks(options: Options, nodes: Sequence[str], limit: int | None) -> Iterator[Paragraph | Command]:
    """Yield the commands for the first `limit` nodes, or for all, and what the run then waits for."""
    if not options.has_work:
        return
    if options.exec is not None and options.exec.template and nodes:
        shown = nodes[:limit]
        yield Paragraph("Run on this machine, for each drained node:")
        yield from (Command(redact_secrets(options.exec.render(name)), indent=1) for name in shown)
        if hidden := len(nodes) - len(shown):
            yield Paragraph(Styled(f"and likewise for {format_count(hidden, 'more node')}", TextStyle.MUTED), indent=1)
    until = options.until
    yield Paragraph(f"Wait until {until}: {_CONDITIONS[until]}." if until else "zktui will not wait for a reboot.")
    yield Paragraph(
        f"Time limit: {format_age(options.hold_timeout)} per node." if options.hold_timeout else "No time limit."
    )


def describe_node_checks(plan: Plan) -> Iterator[Paragraph]:
    """Yield one line on the node checks that apply, and on those that are turned off."""
    off = [check for check in NodeCheck if check in plan.options.no_wait_for]
    if plan.node_checks or off:
        text = f"Node checks: {', '.join(plan.node_checks) or 'none'}."
        yield Paragraph((text, Styled(f" Turned off: {', '.join(off)}." if off else "", TextStyle.WARNING)))
    if NodeCheck.CAPACITY in plan.node_checks and plan.nodes[1:]:
        yield Paragraph("Each deleted node needs a new one. To move to an existing pool, add --no-wait-for capacity.")
