"""Tests that a demo container lingers as the manifest's start script does, with and without namespaces."""

import asyncio
import signal
import time
from collections.abc import AsyncIterator, Awaitable, Callable

import pytest

from tests.deadline import DEADLINE
from zktui.demo.kubelet.linger import build_parent_script
from zktui.demo.kubelet.process import ChildProcess, ProcessSupervisor

Spawn = Callable[[int], Awaitable[ChildProcess]]


@pytest.fixture(params=["emulated", "script"])
async def spawn(request: pytest.FixtureRequest) -> AsyncIterator[Spawn]:
    supervisor = ProcessSupervisor()
    server = "sh -c 'echo; exec sleep 600'"

    async def start(seconds: int) -> ChildProcess:
        if request.param == "emulated":
            child = await supervisor.spawn(["sh", "-c", f"exec {server}"], linger=seconds)
        else:  # The outer shell stands for the one that waits for a sandbox's PID 1.
            command = ["sh", "-c", 'sh -c "$0"; exit $?', build_parent_script(server, seconds)]
            child = await supervisor.spawn(command, sandboxed=True)
        await anext(child.iter_lines())
        return child

    yield start
    await supervisor.close()


async def test_sigterm_lingers_and_returns_exit_code_of_server(spawn: Spawn) -> None:
    child, started_at = await spawn(1), time.monotonic()
    assert await child.stop(DEADLINE) == 143
    assert time.monotonic() - started_at >= 1


async def test_server_that_exits_by_itself_does_not_linger(spawn: Spawn) -> None:
    child = await spawn(600)
    child.send_signal(signal.SIGTERM)
    assert await asyncio.wait_for(child.wait(), DEADLINE) == 143


async def test_grace_period_ends_emulated_linger() -> None:
    supervisor = ProcessSupervisor()
    child = await supervisor.spawn(["sleep", "600"], linger=600)
    assert await asyncio.wait_for(child.stop(0.1), DEADLINE) == 137
