"""Describes a member's use of CPU, memory, heap and volumes, each against its limit."""

from collections.abc import Iterator

from zktui.core.health.cgroup import CgroupSample, count_periods, find_throttling, is_short_of_memory, measure_cpu
from zktui.core.health.heap import HeapReading
from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.interfaces import Rejection, Reply, Success, failure_reason
from zktui.core.zookeeper.types import Disk
from zktui.monitoring.member_resources import READ_INTERVAL, STORAGE_INTERVAL, MemberResources
from zktui.tui.ensemble.describe import build_field, build_heading
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow
from zktui.util.text import format_age, format_size, format_usage

_LOADING = Span("loading…", Tone.DIM)


def describe_resources(resources: MemberResources, now: float) -> Iterator[PageRow]:
    yield build_heading("Resources")
    heap_row = build_field("heap", *_describe_heap(resources.heap, now))
    if resources.is_exec_forbidden:
        yield heap_row
        yield build_field("not measured", Span(f"CPU, memory and volume: {NO_EXEC_REASON}", Tone.DIM))
        return

    yield from _iter_cgroup_rows(resources.cgroup, now)
    yield heap_row
    yield from _iter_volume_rows(resources, now)
    if resources.is_left_alone:
        yield build_field("", Span("zktui has stopped its execs in this container. Press r to resume.", Tone.WAITING))


def _iter_cgroup_rows(reply: Reply[CgroupSample] | None, now: float) -> Iterator[PageRow]:
    if reply is None:
        yield from (build_field(name, _LOADING) for name in ("CPU", "throttled", "memory"))
        return
    if not isinstance(reply, Success):
        yield build_field("CPU, memory", Span(f"Cannot read them: {failure_reason(reply)}.", Tone.WAITING))
        return

    sample = reply.value
    reading = sample.second
    if reading.memory is None:  # Without it, the other files may be those of the whole node.
        yield build_field("CPU, memory", Span("The container does not show its cgroup.", Tone.DIM))
        return

    age = _describe_age(now - reply.at, READ_INTERVAL)
    yield build_field("CPU", _describe_cpu(sample), age)
    yield build_field("throttled", _describe_throttling(sample), age)
    tone = Tone.WAITING if is_short_of_memory(reading) else Tone.PLAIN
    yield build_field("memory", Span(format_usage(reading.memory, reading.memory_limit), tone), age)


def _describe_cpu(sample: CgroupSample) -> Span:
    used = measure_cpu(sample)
    limit = sample.second.cpu_limit
    if used is None:
        return Span("The container does not show its use.", Tone.DIM)
    if not limit:
        return Span(f"{used}m, no limit")
    return Span(f"{used}m of {limit}m ({used / limit:.0%})")


def _describe_throttling(sample: CgroupSample) -> Span:
    share = sample.second.throttled_share
    if share is None:
        return Span("never")

    periods = count_periods(sample.first, sample.second)
    current = "not now" if periods is None else f"in {periods.throttled} of the last {periods.total} periods"
    tone = Tone.PLAIN if find_throttling(sample) is None else Tone.WAITING
    return Span(f"{current}; in {share:.0%} since its start", tone)


def _describe_heap(reply: Reply[HeapReading | None] | None, now: float) -> list[Span]:
    if reply is None:
        return [_LOADING]
    if isinstance(reply, Rejection):
        return [Span(reply.message, Tone.DIM)]
    if not isinstance(reply, Success):
        return [Span(f"Cannot read it: {reply.error}.", Tone.WAITING)]
    if reply.value is None:
        return [Span("ZooKeeper reports it since version 3.5.", Tone.DIM)]

    usage = format_usage(reply.value.used, reply.value.size)
    return [Span(usage), Span("  including garbage", Tone.DIM), _describe_age(now - reply.at, READ_INTERVAL)]


def _iter_volume_rows(resources: MemberResources, now: float) -> Iterator[PageRow]:
    storage = resources.storage
    if storage is None:
        yield build_field("data volume", _describe_unread_volume(resources))
        return

    age = _describe_age(now - storage.at, STORAGE_INTERVAL)
    if storage.data is not None:
        yield build_field("data volume", *_describe_disk(storage.data), age)
    if storage.log is not None and not _is_on_same_volume(storage.log, storage.data):
        yield build_field("log volume", *_describe_disk(storage.log), age)
    if storage.error:
        name = "data volume" if storage.data is None else "log volume"
        yield build_field(name, Span(f"Cannot read it: {storage.error}.", Tone.WAITING))


def _is_on_same_volume(log: Disk, data: Disk | None) -> bool:
    return data is not None and bool(log.mount) and log.mount == data.mount


def _describe_unread_volume(resources: MemberResources) -> Span:
    if resources.cgroup is None or resources.can_take_exec:
        return _LOADING
    if isinstance(resources.cgroup, Success):
        return Span("Not read, because another exec could harm the server.", Tone.WAITING)
    return Span("Not read, because the last exec failed.", Tone.DIM)


def _describe_disk(disk: Disk) -> list[Span]:
    """Like df's percentage, the size leaves out the blocks that are reserved for root."""
    usage = f"{format_size(disk.used)} of {format_size(disk.used + disk.free)} ({disk.percent}%)"
    return [Span(usage), Span(f"  {disk.path}", Tone.DIM)]


def _describe_age(seconds: float, interval: float) -> Span:
    """Give the age of a reading only if its successor is overdue."""
    if seconds < 2 * interval:
        return Span("")
    return Span(f"  {format_age(seconds)} ago", Tone.STALE)
