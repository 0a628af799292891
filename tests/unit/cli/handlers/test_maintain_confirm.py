"""The confirmation prompt of `zktui maintain` on a plain terminal."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.ui.maintenance import run_states
from zktui.cli.handlers import maintain
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.run import DrainAction, Finding, FindingLevel, PodDrainVerdict


@pytest.mark.parametrize(("user_input", "confirmed"), [("yes", True), ("y", False), (None, False)])
async def test_prompt_names_unrecognized_servers_and_requires_yes(
    user_input: str | None, confirmed: bool, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def read_line() -> str | None:
        return user_input

    monkeypatch.setattr(maintain, "read_line", read_line)
    text = "looks like a ZooKeeper server: once evicted it never comes back"
    finding = Finding(FindingLevel.WARN, text, code="unknown-zookeeper:a/zoo", needs_acknowledgment=True)
    first, *rest = run_states.make_review_plan().nodes
    first = replace(first, others=(PodDrainVerdict(PodKey("a", "zoo", "u"), DrainAction.EVICT, (finding,)),))
    plan = replace(run_states.make_review_plan(), nodes=(first, *rest))
    assert await maintain._confirm_plan(plan) is confirmed  # pyright: ignore[reportPrivateUsage]  # the prompt only
    prompt = capsys.readouterr().out
    assert f"a/zoo {text}." in prompt and prompt.index("a/zoo") < prompt.index("Type yes to begin")
