"""Records a session's operations in the debug log, without their paths, data or credentials."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any, cast

from zktui.clients.zookeeper.protocol.batching import Batch, ErrorCode
from zktui.util.debug_log import TimedRecord, zookeeper_log


def start_record(request: object, member: str) -> Callable[[Any], None]:
    """Start timing a request, and return the function to call with kazoo's completed result."""
    parts = request.records if isinstance(request, Batch) else (request,)
    operations = _count(type(part).__name__.removesuffix("Request") for part in parts)
    record = TimedRecord(zookeeper_log, f"{operations} {member}")

    def finish(result: Any) -> None:
        value: object = result.value
        if isinstance(value, list):
            items = cast("list[object]", value)
            record.outcome = _count(f"error {item}" for item in items if isinstance(item, ErrorCode)) or "ok"
        record.finish(result.exception)

    return finish


def _count(names: Iterable[str]) -> str:
    return ",".join(name if count == 1 else f"{name}*{count}" for name, count in Counter(names).items())
