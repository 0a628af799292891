"""The confirmation prompt of `zktui maintain` on a plain terminal."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.real_names import GKE
from tests.ui.maintenance import run_states
from tests.unit.maintenance.engine.helpers import list_advice
from zktui.cli.handlers import maintain
from zktui.core.advice import command_hints
from zktui.core.kube.objects import PodKey
from zktui.maintenance.engine.lifecycle.outcome import build_outcome
from zktui.maintenance.model.outcome import MAX_LISTED_NODES
from zktui.maintenance.model.plan import DrainAction, PodDrainVerdict
from zktui.maintenance.model.run import NodeRun, Run
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.model.finding import Finding, FindingLevel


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
    assert f"a/zoo {text}." in prompt and prompt.index("a/zoo") < prompt.index("yes")


async def test_prompt_names_context_and_bounds_its_list_of_nodes(monkeypatch, capsys):
    async def read_line():
        return "no"

    monkeypatch.setattr(maintain, "read_line", read_line)
    monkeypatch.setattr(command_hints, "get_cluster_context", lambda: SimpleNamespace(name=GKE.context))
    plan = run_states.make_review_plan()
    await maintain._confirm_plan(replace(plan, nodes=tuple(replace(plan.nodes[0], name=name) for name in GKE.nodes)))
    prompt = capsys.readouterr().out
    assert [name for name in GKE.nodes if name in prompt] == [*GKE.nodes[:3]]
    assert " 27 " in prompt and GKE.context in prompt


def test_list_of_cordoned_nodes_is_bounded_but_its_command_is_complete():
    nodes = tuple(NodeRun(name, "uid", cordoned_by_us=True) for name in GKE.nodes)
    run = Run("run", run_states.make_review_plan(), nodes=nodes)
    outcome = build_outcome(MachineState(run, (), "ann"), "Aborted", 0.0)
    assert [name for name in GKE.nodes if name in outcome.message] == [*GKE.nodes[:MAX_LISTED_NODES]]
    assert list_advice(replace(run, outcome=outcome))[-1].split()[-30:] == [*GKE.nodes]
