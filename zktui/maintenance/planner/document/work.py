"""Describes --exec and --until: the command for each node, the condition to wait for, and the node checks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.options import NodeCheck, Options, Until
from zktui.maintenance.model.plan import Plan
from zktui.util.document import Command, Paragraph, Styled, TextStyle
from zktui.util.redact import redact_command
from zktui.util.text import format_age, format_count

_CONDITIONS = {
    Until.REBOOTED: "a new boot ID, Ready, and a fresh heartbeat",
    Until.REPLACED: "the Node is deleted, and its members have rejoined",
}


def build_work_blocks(options: Options, nodes: Sequence[str], limit: int | None) -> Iterator[Paragraph | Command]:
    """Yield the distinct commands, and what the run then waits for. Without a `limit`, nothing is left out."""
    if not options.has_work:
        return
    if options.exec is not None and options.exec.template and nodes:
        commands = list(dict.fromkeys(map(options.exec.render, nodes)))
        yield from (Command(redact_command(command)) for command in commands[:limit])
        if hidden := len(commands) - len(commands[:limit]):
            yield Paragraph(Styled(f"and likewise for {format_count(hidden, 'more node')}", TextStyle.MUTED), indent=1)
    yield Paragraph(_describe_wait(options, with_condition=limit is None))


def _describe_wait(options: Options, *, with_condition: bool) -> str:
    if options.until is None:
        wait = "zktui will not wait for a reboot."
    elif with_condition:
        wait = f"Wait until {options.until}: {_CONDITIONS[options.until]}."
    else:
        wait = f"Wait until {options.until}."

    if options.hold_timeout:
        return f"{wait} Time limit: {format_age(options.hold_timeout)} per node."
    return f"{wait} No time limit."


def describe_node_checks(plan: Plan) -> Iterator[Paragraph]:
    """Yield one line on the node checks that apply, and on those that are turned off."""
    off = [check for check in NodeCheck if check in plan.options.no_wait_for]
    if plan.node_checks or off:
        names = ", ".join(plan.node_checks) or "none"
        off_note = f" Turned off: {', '.join(off)}." if off else ""
        yield Paragraph((f"Node checks: {names}.", Styled(off_note, TextStyle.WARNING)))
    if NodeCheck.CAPACITY in plan.node_checks and len(plan.nodes) > 1:
        yield Paragraph("Each deleted node needs a new one. To move to an existing pool, add --no-wait-for capacity.")
