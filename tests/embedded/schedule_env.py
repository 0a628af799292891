"""An embedded cluster in this process, with two simulated operator machines whose clocks can be adjusted."""

import asyncio
import contextlib
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.embedded.audit import Audit, MemberPoller
from tests.scenarios.waits import is_ready
from zktui.cli import bootstrap
from zktui.clients.kube import connect as connect_module
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.config.settings import Settings
from zktui.demo.cluster import DemoCluster
from zktui.session import Session
from zktui.util.system_clock import SystemClock


class AdjustableClock(SystemClock):
    """A machine's clock that can simulate a change of the wall-clock time and a suspend."""

    timestamp_offset = 0.0
    suspended_seconds = 0.0

    def now(self) -> float:
        return super().now() + self.suspended_seconds

    def timestamp(self) -> float:
        return super().timestamp() + self.timestamp_offset


CURRENT_CLOCK: ContextVar[AdjustableClock] = ContextVar("CURRENT_CLOCK")
"""The clock of the machine whose session is being opened."""


@dataclass
class ScheduleEnv:
    """The cluster, its poller and audit, and two operator machines, each with its own state directory."""

    cluster: DemoCluster
    directory: Path
    poller: MemberPoller
    audit: Audit
    clocks: list[AdjustableClock] = field(default_factory=list[AdjustableClock])
    sessions: list[Session] = field(default_factory=list[Session])

    async def wait_for_healthy(self) -> None:
        """Wait until all three members are Ready and serving."""
        await wait_until("three serving members", self._is_healthy, CLUSTER_DEADLINE)

    def _is_healthy(self) -> bool:
        pods = self.poller.list_pods()
        cutoff = time.monotonic() - 2.0
        serving = [self.poller.last_serving.get(pod["metadata"]["uid"], ("", 0.0))[1] >= cutoff for pod in pods]
        ready = all("deletionTimestamp" not in pod["metadata"] and is_ready(pod) for pod in pods)
        return len(pods) == 3 and ready and all(serving)


async def wait_until(description: str, predicate: Callable[[], bool], timeout: float) -> None:
    """Poll `predicate` ten times a second, and fail after `timeout` seconds."""
    deadline = time.monotonic() + timeout
    while not predicate():
        assert time.monotonic() < deadline, f"timed out after {timeout:.0f} s waiting for {description}"
        await asyncio.sleep(0.1)


@contextlib.asynccontextmanager
async def open_env(directory: Path) -> AsyncGenerator[ScheduleEnv]:
    async with contextlib.AsyncExitStack() as stack:
        cluster = await stack.enter_async_context(DemoCluster())
        await cluster.wait_ready()
        cluster.write_kubeconfig(directory / "kubeconfig")
        poller = MemberPoller(cluster)
        state_dirs = [directory / f"home-{n}/zktui" for n in (0, 1)]
        env = ScheduleEnv(cluster, directory, poller, Audit(cluster, poller, state_dirs))
        stack.push_async_callback(_cancel_task, asyncio.create_task(poller.run()))
        for state_dir in env.audit.state_dirs:
            clock = AdjustableClock()
            CURRENT_CLOCK.set(clock)
            settings = Settings(kubeconfig=str(directory / "kubeconfig"), state_dir=state_dir)
            connection = await asyncio.to_thread(_connect, settings)
            session = await stack.enter_async_context(bootstrap.open_session(settings, connection, poll=False))
            session.start_streams()
            env.clocks.append(clock)
            env.sessions.append(session)
        yield env


def _connect(settings: Settings) -> ClusterConnection:
    connection = connect(settings.kubeconfig, settings.context, settings.namespace)
    connection.prepare()
    return connection


async def _cancel_task(task: asyncio.Task[Any]) -> None:
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@contextlib.contextmanager
def patch_clocks() -> Generator[None]:
    """Make the sessions that are opened in this context use their machine's `AdjustableClock`."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(connect_module, "ClusterClock", CURRENT_CLOCK.get)
        yield


async def wait_until_async(
    description: str, predicate: Callable[[], Awaitable[bool]], timeout: float = CLUSTER_DEADLINE
) -> None:
    """Wait like `wait_until`, but for an asynchronous predicate."""
    deadline = time.monotonic() + timeout
    while not await predicate():
        assert time.monotonic() < deadline, f"timed out after {timeout:.0f} s waiting for {description}"
        await asyncio.sleep(0.3)
