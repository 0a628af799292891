"""One answer that zktui itself fails to read: that member is unknown, and the others are asked as before."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from tests.unit.clients.zookeeper.status.test_watcher import watching
from zktui.core.deltas import ConfigUpdate, PollResult
from zktui.core.zookeeper.types import ServerMode
from zktui.util.concurrency import HANDLED_KEY

WHY = "zktui failed to read it (LookupError)"


@pytest.fixture
async def told() -> list[dict[str, Any]]:
    """What the loop's exception handler heard."""
    heard: list[dict[str, Any]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: heard.append(context))
    return heard


async def test_an_answer_that_cannot_be_read_is_one_members(
    told: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    async with watching() as watched:
        real = watched.members.poll_for_display

        async def look(ensemble: Any, pod: Any, timeout: float = 1.5, *, detail: bool = True) -> Any:
            if pod.name == "zk-1":
                raise LookupError("an answer like no other")
            return await real(ensemble, pod, timeout, detail=detail)

        monkeypatch.setattr(watched.members, "poll_for_display", look)
        await watched.clock.run(3.2)
        reports = [r for delta in watched.of(PollResult) if isinstance(delta, PollResult) for r in delta.reports]
    assert {(r.mode, r.error) for r in reports if r.pod.name == "zk-1"} == {(ServerMode.UNKNOWN, WHY)}
    assert len([r for r in reports if r.pod.name == "zk-1"]) >= 3, "it is asked again"
    assert {r.mode for r in reports if r.pod.name == "zk-2"} == {ServerMode.LEADER}
    assert all(context[HANDLED_KEY] for context in told)
    assert told


async def test_a_configuration_that_cannot_be_read_is_said_to_be_unknown(
    told: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    async with watching() as watched:

        async def config(*_: object) -> Any:
            raise LookupError("a configuration like no other")

        monkeypatch.setattr(watched.members, "read_config", config)
        await watched.clock.run(1.0)
        (configured,) = watched.of(ConfigUpdate)
    assert isinstance(configured, ConfigUpdate)
    assert (configured.config, configured.error) == (None, WHY)
    assert len(told) == 1
