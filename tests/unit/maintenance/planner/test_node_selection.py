"""Tests for selecting nodes by label and by the ensemble members that they host."""

from pathlib import Path

import pytest

from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.interfaces import Rejection, Reply
from zktui.core.kube.objects import Node, Taint
from zktui.core.zookeeper.types import EnsembleKey
from zktui.safety.model.errors import NoNodesError


async def select_nodes(harness: Harness, selector: str = "", *, ensemble_nodes: bool = False) -> tuple[str, ...]:
    return await harness.run_until_complete(harness.service.select_nodes(selector, ensemble_nodes=ensemble_nodes))


async def test_nodes_selected_by_label_are_in_natural_order(tmp_path: Path) -> None:
    harness = make_harness(tmp_path, spare_nodes=8)
    names = await select_nodes(harness, "kubernetes.io/hostname in (node-10,node-2)")
    assert names == ("node-2", "node-10")


@pytest.mark.parametrize("spare", [0, 2, 8])
async def test_ensemble_nodes_include_member_nodes_but_not_optional_spares(tmp_path: Path, spare: int) -> None:
    names = await select_nodes(make_harness(tmp_path, spare_nodes=spare), ensemble_nodes=True)
    assert names == ("node-1", "node-2", "node-3")


async def test_ensemble_nodes_include_empty_node_that_must_take_member(tmp_path: Path) -> None:
    """Otherwise a member would end up on the only node that was not maintained."""
    assert await select_nodes(make_harness(tmp_path), ensemble_nodes=True) == ("node-1", "node-2", "node-3", "node-4")


@pytest.mark.parametrize("problem", ["cordoned", "not ready", "tainted"])
async def test_ensemble_nodes_exclude_empty_node_that_cannot_take_member(tmp_path: Path, problem: str) -> None:
    harness = make_harness(tmp_path)
    node = harness.world.nodes["node-4"]
    match problem:
        case "cordoned":
            node.unschedulable = True
        case "not ready":
            node.ready = False
        case _:
            node.taints = (Taint("example.com/pool", "NoSchedule"),)
    assert await select_nodes(harness, ensemble_nodes=True) == ("node-1", "node-2", "node-3")


async def test_selector_and_ensemble_nodes_are_combined(tmp_path: Path) -> None:
    names = await select_nodes(
        make_harness(tmp_path, spare_nodes=2), "kubernetes.io/hostname=node-5", ensemble_nodes=True
    )
    assert names == ("node-1", "node-2", "node-3", "node-5")


@pytest.mark.parametrize(("selector", "reason"), [("a=b=c", "label selector"), ("zone=moon", "matches zone=moon")])
async def test_empty_selection_raises_with_reason(tmp_path: Path, selector: str, reason: str) -> None:
    with pytest.raises(NoNodesError, match=reason):
        await select_nodes(make_harness(tmp_path), selector)


async def test_unreadable_node_list_raises(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)

    async def deny_list_nodes() -> Reply[tuple[Node, ...]]:
        return Rejection(403, "Forbidden", "nodes is forbidden", harness.clock.now())

    monkeypatch.setattr(harness.cluster, "list_nodes", deny_list_nodes)
    with pytest.raises(NoNodesError, match=r"spare .*nodes is forbidden"):
        await select_nodes(harness, ensemble_nodes=True)


async def test_ensemble_without_pods_selects_no_nodes(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    for pod in list(harness.world.list_members()):
        harness.world.remove_pod(pod)
    with pytest.raises(NoNodesError, match="scheduled"):
        await select_nodes(harness, ensemble_nodes=True)


async def test_ensemble_nodes_can_be_limited_to_named_ensemble(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    names = await harness.run_until_complete(
        harness.service.select_nodes(ensemble_nodes=True, ensemble=harness.world.get_ensemble().key)
    )
    assert names == ("node-1", "node-2", "node-3", "node-4")
    with pytest.raises(NoNodesError, match="scheduled"):
        await harness.run_until_complete(
            harness.service.select_nodes(ensemble_nodes=True, ensemble=EnsembleKey("other", "zk", ""))
        )
