"""Describes --exec and --until: the command for each node, and the condition to wait for."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.options import Options, Until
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
