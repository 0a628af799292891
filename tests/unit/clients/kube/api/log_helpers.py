"""Builds a pod and its log for the fake API server, and reads the log through the client."""

import asyncio
import threading
from contextlib import aclosing
from typing import Any

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import POD_KEY
from zktui.clients.kube.connect import ClusterConnection
from zktui.core.interfaces import LogBatch, LogRange
from zktui.core.logs.log_buffer import LogCursor

POD_PATH = "/api/v1/namespaces/zoo/pods/zk-0"
RUNNING = {"running": {"startedAt": "2026-01-01T00:00:00Z"}}


def make_pod(state: dict[str, Any], uid: str = "uid-0") -> dict[str, Any]:
    status = {"phase": "Running", "containerStatuses": [{"name": "zk", "state": state}]}
    return {"metadata": {"name": "zk-0", "uid": uid}, "spec": {"containers": [{"name": "zk"}]}, "status": status}


def make_log_line(second: int, nano: int, text: str) -> bytes:
    return f"2026-01-01T00:00:{second:02d}.{nano:09d}Z {text}\n".encode()


async def follow_log(
    connection: ClusterConnection, cursor: LogCursor | None = None, max_lines: int = 10**9
) -> list[LogBatch]:
    """Collect batches until the log ends or `max_lines` have arrived, then wait for the reader thread to exit."""
    batches: list[LogBatch] = []
    async with asyncio.timeout(DEADLINE), aclosing(connection.logs.follow(POD_KEY, "zk", cursor=cursor)) as stream:
        async for batch in stream:
            batches.append(batch)
            if sum(len(received.lines) for received in batches) >= max_lines:
                break
    async with asyncio.timeout(DEADLINE):
        while any(thread.name == "zktui-log-zk-0" for thread in threading.enumerate()):  # noqa: ASYNC110 - a thread sets no event
            await asyncio.sleep(0.001)
    return batches


def get_texts(batches: list[LogBatch]) -> list[str]:
    return [line.text for batch in batches for line in batch.lines]


async def read_log(connection: ClusterConnection, log_range: LogRange) -> list[LogBatch]:
    async with asyncio.timeout(DEADLINE):
        return [batch async for batch in connection.logs.read(POD_KEY, "zk", log_range)]
