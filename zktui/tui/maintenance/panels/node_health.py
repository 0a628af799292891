"""The live state of a drained node: its readiness, heartbeat, boot ID and versions."""

from zktui.maintenance.model.node_work import LATE_HEARTBEAT_AGE, NodeHealth
from zktui.maintenance.model.run import NodeRun
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_duration

FIRST_READ_SECONDS = 10.0
"""The seconds at the start of a step in which an unread heartbeat is omitted, because its read is still to come."""
SEPARATOR = Span(" · ", Tone.DIM)


def build_field(name: str, *body: Span) -> PageRow:
    return build_row([Span(f" {name:<10}", Tone.DIM)], body, shorten=True)


def build_rows(node: NodeRun, now: float, *, compact: bool = False, awaits_heartbeat: bool = False) -> list[PageRow]:
    """Build the rows for the node. Values that can no longer be read are not presented as current.

    With `compact`, the versions are shown only once they have changed. With `awaits_heartbeat`, the last heartbeat is
    shown only if it is late, because a recent one does not count and would contradict the wait.
    """
    health = node.health
    if health is None:
        return []
    if health.gone:
        return [build_field("Node", Span("deleted", Tone.WAITING))]

    if health.heartbeat_at is None:
        omits_heartbeat = node.since is not None and now - node.since < FIRST_READ_SECONDS
    else:
        omits_heartbeat = awaits_heartbeat and now - health.heartbeat_at < LATE_HEARTBEAT_AGE
    heartbeat = [] if omits_heartbeat else [SEPARATOR, _format_heartbeat(health, now)]
    state = [_format_ready(health), *heartbeat, SEPARATOR, _format_boot_id(health)]
    versions = format_versions(health)

    if health.read_error:
        last_read = [Span(span.text, Tone.STALE) for span in (*state, SEPARATOR, *versions)]
        return [
            build_field("Node", Span(f"cannot be read: {health.read_error}", Tone.BLOCKED)),
            build_field("Last read", *last_read),
        ]
    if compact and not has_new_versions(health):
        return [build_field("Node", *state)]
    return [build_field("Node", *state), build_field("Versions", *versions)]


def _format_ready(health: NodeHealth) -> Span:
    if health.ready:
        return Span("Ready", Tone.SAFE)
    return Span("NotReady" if health.ready is False else "NotReady (Unknown)", Tone.BLOCKED)


def _format_heartbeat(health: NodeHealth, now: float) -> Span:
    if health.heartbeat_at is None:
        return Span("heartbeat unknown", Tone.STALE)
    age = max(0.0, now - health.heartbeat_at)
    text = f"{age:.0f}s" if age < 10 else format_duration(age)
    return Span(f"heartbeat {text} ago", Tone.WAITING if age >= LATE_HEARTBEAT_AGE else Tone.PLAIN)


def _format_boot_id(health: NodeHealth) -> Span:
    if health.has_rebooted:
        return Span("boot ID changed", Tone.SAFE)
    if health.before.boot_id and health.after.boot_id:
        return Span("boot ID unchanged")
    return Span("boot ID not reported", Tone.STALE)


def has_new_versions(health: NodeHealth) -> bool:
    before = health.before
    after = health.after
    return (before.kernel_version, before.kubelet_version) != (after.kernel_version, after.kubelet_version)


def format_versions(health: NodeHealth) -> list[Span]:
    """Format the kernel and kubelet versions, with the previous ones if they have changed."""
    before = health.before
    after = health.after
    kernel = _format_version("kernel", before.kernel_version, after.kernel_version)
    return [*kernel, SEPARATOR, *_format_version("kubelet", before.kubelet_version, after.kubelet_version)]


def _format_version(name: str, before: str, after: str) -> list[Span]:
    old = before or "unknown"
    new = after or "unknown"
    if before != after:
        return [Span(f"{name} {old} → "), Span(new, Tone.STRONG)]
    return [Span(f"{name} {new}")]
