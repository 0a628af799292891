"""Detects that a server came back with less data than it had, where no other voter could restore it."""

from msgspec import Struct

from zktui.core.zookeeper.types import MemberReport, Zxid


class Watermark(Struct, frozen=True):
    """How much data a server held at one moment."""

    zxid: int
    znodes: int | None = None
    """The number of non-ephemeral znodes, or None if the server does not answer `mntr`."""


class DataCheck(Struct, frozen=True):
    """The result of comparing two watermarks. Both messages are empty if no data is missing."""

    loss: str = ""
    warning: str = ""


def take_watermark(report: MemberReport, earlier: Watermark | None = None) -> Watermark | None:
    """Return the watermark in a report. Whatever the report lacks is taken from the `earlier` one."""
    if not report.mode.is_serving or report.zxid is None:
        return earlier
    detail = report.detail
    if detail is None or detail.znodes is None or detail.ephemerals is None:
        return Watermark(int(report.zxid), earlier.znodes if earlier is not None else None)
    return Watermark(int(report.zxid), detail.znodes - detail.ephemerals)


def compare_watermarks(before: Watermark, after: Watermark) -> DataCheck:
    """Compare a server before its restart and after it.

    A new epoch raises the zxid even if transactions were lost, so the number of znodes decides in that case.
    """
    old = Zxid(before.zxid)
    new = Zxid(after.zxid)
    if new < old:
        return DataCheck(loss=f"zxid went back from {old} to {new}")
    if new.epoch == old.epoch:
        return DataCheck()
    if before.znodes is None or after.znodes is None:
        return DataCheck(warning="new epoch, and the znode count is unknown (mntr is not available)")
    if after.znodes < before.znodes:
        return DataCheck(loss=f"non-ephemeral znodes dropped from {before.znodes} to {after.znodes}")
    return DataCheck()
