"""Builds timed log lines, and scans them for the events of an incident."""

from zktui.core.logs.log_buffer import LogLine
from zktui.incident.from_logs import IncidentScanner
from zktui.incident.model import IncidentEvent
from zktui.logs.timestamps import format_log_stamp

BASE_TIME = 1_790_000_000.0


def make_line(second: float, text: str, pod: str = "zk-1") -> LogLine:
    stamp = format_log_stamp(BASE_TIME + second)
    return LogLine(pod, f"uid-{pod}", stamp, f"2026-09-21 14:13:20,123 [myid:2] - WARN  [x:Y@1] - {text}")


def scan(*lines: LogLine) -> list[IncidentEvent]:
    scanner = IncidentScanner()
    scanner.feed(lines)
    return scanner.list_events()
