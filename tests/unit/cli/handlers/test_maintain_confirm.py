"""What is asked at a plain terminal before a run begins."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.ui.maintenance import run_states as states
from zktui.cli.handlers import maintain
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.run import DrainAction, Finding, FindingLevel, PodDrainVerdict


@pytest.mark.parametrize(("typed", "yes"), [("yes", True), ("y", False), (None, False)])
async def test_it_names_the_servers_whose_quorum_nobody_guards(
    typed: str | None, yes: bool, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def read_line() -> str | None:
        return typed

    monkeypatch.setattr(maintain, "read_line", read_line)
    text = "looks like a ZooKeeper server: once evicted it never comes back"
    told = Finding(FindingLevel.WARN, text, code="unknown-zookeeper:a/zoo", needs_acknowledgment=True)
    first, *rest = states.review().nodes
    first = replace(first, others=(PodDrainVerdict(PodKey("a", "zoo", "u"), DrainAction.EVICT, (told,)),))
    plan = replace(states.review(), nodes=(first, *rest))
    assert await maintain._confirm_plan(plan) is yes  # pyright: ignore[reportPrivateUsage]  # the question alone
    asked = capsys.readouterr().out
    assert f"a/zoo {text}." in asked and asked.index("a/zoo") < asked.index("Type yes to begin")
