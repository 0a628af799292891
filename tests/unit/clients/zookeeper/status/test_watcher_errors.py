"""Tests that an internal error while reading one member makes it unknown and leaves the others unaffected."""

import asyncio
from typing import Any

import pytest

from tests.unit.clients.zookeeper.status.watcher_harness import run_watcher
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult
from zktui.core.zookeeper.types import ServerMode
from zktui.util.concurrency import HANDLED_KEY

INTERNAL_ERROR_MESSAGE = "internal error (LookupError)"


@pytest.fixture
async def loop_errors() -> list[dict[str, Any]]:
    """The contexts that the event loop's exception handler has received."""
    contexts: list[dict[str, Any]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: contexts.append(context))
    return contexts


async def test_internal_error_in_poll_affects_only_that_member(
    loop_errors: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    async with run_watcher() as harness:
        real_poll = harness.members.poll_for_display

        async def poll_or_fail(ensemble: Any, pod: Any, timeout: float = 1.5, *, detail: bool = True) -> Any:
            if pod.name == "zk-1":
                raise LookupError("an answer like no other")
            return await real_poll(ensemble, pod, timeout, detail=detail)

        monkeypatch.setattr(harness.members, "poll_for_display", poll_or_fail)
        await harness.clock.advance(3.2)
        reports = [
            r for delta in harness.get_deltas(PollResult) if isinstance(delta, PollResult) for r in delta.reports
        ]
    assert {(r.mode, r.error) for r in reports if r.pod.name == "zk-1"} == {
        (ServerMode.UNKNOWN, INTERNAL_ERROR_MESSAGE)
    }
    assert len([r for r in reports if r.pod.name == "zk-1"]) >= 3, "the member is still polled"
    assert {r.mode for r in reports if r.pod.name == "zk-2"} == {ServerMode.LEADER}
    assert all(context[HANDLED_KEY] for context in loop_errors)
    assert loop_errors


async def test_internal_error_in_config_read_is_reported(
    loop_errors: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    async with run_watcher() as harness:

        async def fail_config_read(*_: object) -> Any:
            raise LookupError("a configuration like no other")

        monkeypatch.setattr(harness.members, "read_config", fail_config_read)
        await harness.clock.advance(1.0)
        (update,) = harness.get_deltas(ConfigUpdate)
    assert isinstance(update, ConfigUpdate)
    assert (update.config, update.error) == (None, INTERNAL_ERROR_MESSAGE)
    assert len(loop_errors) == 1
