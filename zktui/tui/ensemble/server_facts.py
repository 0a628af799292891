"""Describes the ZooKeeper server in a member's pod."""

from collections.abc import Iterator

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.load.model import MemberLoad
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.types import Member
from zktui.tui.ensemble.describe import build_field, build_heading
from zktui.tui.ensemble.load_format import build_latency_span, format_milliseconds
from zktui.tui.ensemble.members import build_role_span
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow
from zktui.util.text import format_age, format_size


def describe_server(
    view: ClusterView, ensemble_view: EnsembleView, member: Member, load: MemberLoad, reply: Reply[ServerMetrics] | None
) -> Iterator[PageRow]:
    """Yield the server's facts. `reply` is None until its counters have been read."""
    report = member.report
    yield build_heading(f"ZooKeeper {report.version}".strip())
    yield build_field("role", build_role_span(member, view.at), Span(f"  {report.error}".rstrip(), Tone.WAITING))
    started = member.pod.get_start_time(ensemble_view.ensemble.get_owner_group(member.pod).container)
    if started is not None:
        yield build_field("uptime", format_age(view.timestamp - started))
    if not member.role.is_serving:
        return

    metrics = reply.value if isinstance(reply, Success) else ServerMetrics()
    yield from _iter_count_rows(member, load, metrics)
    if load.fsyncs.mean is not None:
        yield build_field("fsync time", build_latency_span(load.fsyncs.mean, " ms"))
    elif metrics.work is not None and metrics.work.fsyncs.mean is not None:
        average = format_milliseconds(metrics.work.fsyncs.mean)
        yield build_field("fsync time", f"{average} ms", Span("  lifetime average", Tone.DIM))
    if metrics.open_files is not None and metrics.max_files is not None:
        yield build_field("open files", f"{metrics.open_files:,} of {metrics.max_files:,} file descriptors")

    if isinstance(reply, Rejection):
        yield build_field("other metrics", Span(reply.message, Tone.DIM))
    elif isinstance(reply, NoResponse):
        yield build_field("other metrics", Span(f"Cannot read them: {reply.error}. Press r to retry.", Tone.WAITING))


def _iter_count_rows(member: Member, load: MemberLoad, metrics: ServerMetrics) -> Iterator[PageRow]:
    sessions: list[str] = []
    if load.connections is not None:
        sessions.append(f"{load.connections:,} connected here")
    if metrics.local_sessions:
        sessions.append(f"{metrics.local_sessions:,} local to this member; {metrics.global_sessions or 0:,} global")
    elif metrics.global_sessions is not None:
        sessions.append(f"{metrics.global_sessions:,} in the ensemble, including zktui's")
    if sessions:
        yield build_field("sessions", "; ".join(sessions))

    if metrics.watches is not None:
        yield build_field("watches", f"{metrics.watches:,}")

    data: list[str] = []
    if metrics.data_bytes is not None:
        data.append(format_size(metrics.data_bytes))
    if member.report.znodes is not None:
        data.append(f"{member.report.znodes:,} znodes")
    if data:
        yield build_field("data size", " in ".join(data))
