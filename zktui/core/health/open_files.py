"""Judges a server's file descriptors, which takes only one reading."""

from zktui.core.health.model import Signal, SignalLevel
from zktui.core.zookeeper.metrics import ServerMetrics

MAX_SHARE = 0.85


def assess_open_files(metrics: ServerMetrics | None) -> Signal | None:
    if metrics is None or metrics.open_files is None or not metrics.max_files:
        return None
    level = SignalLevel.HIGH if metrics.open_files > MAX_SHARE * metrics.max_files else SignalLevel.NORMAL
    return Signal(level, f"{metrics.open_files:,} of {metrics.max_files:,} are open")
