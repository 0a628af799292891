"""The live state of a drained node: its readiness, heartbeat, boot ID and versions."""

from __future__ import annotations

from zktui.maintenance.model.node_work import NodeHealth
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_duration

LATE_HEARTBEAT_AGE = 20.0
"""The age in seconds from which a heartbeat is highlighted. A kubelet sends one every 10 s."""
SEPARATOR = Span(" · ", Tone.DIM)


def build_field(name: str, *body: Span) -> PageRow:
    return build_row([Span(f" {name:<10}", Tone.DIM)], body)


def build_rows(health: NodeHealth | None, now: float) -> list[PageRow]:
    """Build the rows for the node. Values that can no longer be read are not presented as current."""
    if health is None:
        return [build_field("Node", Span("not read yet", Tone.STALE))]
    before, after = health.before, health.after
    versions = (
        ("Kernel", before.kernel_version, after.kernel_version),
        ("Kubelet", before.kubelet_version, after.kubelet_version),
    )
    if health.gone:
        rows = [build_field(name, Span(f"was {old or 'not reported'}", Tone.DIM)) for name, old, _ in versions]
        return [build_field("Node", Span("deleted", Tone.WAITING)), *rows]
    state = [_format_ready(health), SEPARATOR, _format_heartbeat(health, now), SEPARATOR, _format_boot_id(health)]
    fields = [("Node", state), *((name, format_version_change(old, new)) for name, old, new in versions)]
    if not health.read_error:
        return [build_field(name, *spans) for name, spans in fields]
    fields[0] = ("Last read", state)
    error = build_field("Node", Span(f"unreadable: {health.read_error}", Tone.BLOCKED))
    return [error, *(build_field(name, *(Span(s.text, Tone.STALE) for s in spans)) for name, spans in fields)]


def _format_ready(health: NodeHealth) -> Span:
    if health.ready:
        return Span("Ready", Tone.SAFE)
    return Span("NotReady" if health.ready is False else "NotReady (Unknown)", Tone.BLOCKED)


def _format_heartbeat(health: NodeHealth, now: float) -> Span:
    if health.heartbeat_at is None:
        return Span("heartbeat unknown", Tone.STALE)
    age = max(0.0, now - health.heartbeat_at)
    text = f"{age:.0f} s" if age < 10 else format_duration(age)
    return Span(f"heartbeat {text} ago", Tone.WAITING if age >= LATE_HEARTBEAT_AGE else Tone.PLAIN)


def _format_boot_id(health: NodeHealth) -> Span:
    if health.has_rebooted:
        return Span("boot ID changed", Tone.SAFE)
    if health.before.boot_id and health.after.boot_id:
        return Span("boot ID unchanged")
    return Span("boot ID not reported", Tone.STALE)


def format_version_change(before: str, after: str) -> list[Span]:
    if before != after:
        return [Span(f"{before or 'not reported'} → "), Span(after or "not reported", Tone.STRONG)]
    return [Span(after), Span(" (unchanged)", Tone.DIM)] if after else [Span("not reported", Tone.STALE)]
