"""Builds lines for a log buffer, filters the buffer and reads it."""

from zktui.core.logs.log_buffer import LogLine
from zktui.logs.buffer import LogBuffer
from zktui.logs.filter import LogFilter

HEAD_TEMPLATE = "2026-09-21 14:00:00,123 [myid:1] - {} [main:Main@1] - {}"
TRACE = (
    "java.io.IOException: broken",
    "\tat org.apache.Foo(Foo.java:1)",
    "Caused by: java.net.ConnectException",
    "\t... 3 more",
)


def make_line(text: str, pod: str = "zk-0", *, marker: bool = False) -> LogLine:
    return LogLine(pod, f"uid-{pod}", "2026-09-21T14:00:00Z", text, marker)


def make_event(message: str, level: str = "INFO ", *continuation: str, pod: str = "zk-0") -> list[LogLine]:
    return [make_line(HEAD_TEMPLATE.format(level, message), pod), *(make_line(text, pod) for text in continuation)]


def get_texts(buffer: LogBuffer) -> list[str]:
    return [buffer.get_line(row).text for row in range(len(buffer))]


def apply_filter(buffer: LogBuffer, log_filter: LogFilter, step: int = 10_000) -> None:
    buffer.set_filter(log_filter)
    while buffer.is_scanning:
        buffer.scan_older(step)
