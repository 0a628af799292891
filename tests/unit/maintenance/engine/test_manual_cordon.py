"""One node cordoned or given back by a key, outside of any run."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.sim.fakes import Bench, bench
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.model.errors import ReadOnlyError, RunStartError
from zktui.maintenance.model.run import LEASE_NAME, RUN_ANNOTATION
from zktui.maintenance.state.node_annotations import build_cordon_annotations


def node(table: Bench, name: str = "node-2") -> Node:
    return table.world.node(table.world.nodes[name])


async def test_cordoned_and_given_back(tmp_path: Path) -> None:
    table = bench(tmp_path)
    told = await table.finish(table.desk.set_cordon(node(table), unschedulable=True))
    assert told == "node-2 is cordoned: no new pod goes there, and those that run there stay."
    assert node(table).unschedulable
    assert await table.finish(table.desk.set_cordon(node(table), unschedulable=True)) == "node-2 is cordoned already."
    assert await table.finish(table.desk.set_cordon(node(table), unschedulable=False)) == "node-2 is open again."
    assert not node(table).unschedulable
    assert table.cluster.calls == ["cordon node-2", "uncordon node-2"]
    lines = [json.loads(line) for path in (tmp_path / "acts").iterdir() for line in path.read_text().splitlines()]
    assert {line["text"] for line in lines} == {
        f"{word} node-2{end}" for word in ("cordon", "uncordon") for end in ("", ": done")
    }


async def test_a_maintenance_s_node_loses_its_mark_with_its_cordon(tmp_path: Path) -> None:
    table = bench(tmp_path)
    table.world.cordon(
        node(table), True, build_cordon_annotations(node(table), "20260101-120000-ab12", keep_node=False)
    )
    told = await table.finish(table.desk.set_cordon(node(table), unschedulable=False))
    assert told == "node-2 is open again, which maintenance 20260101-120000-ab12 had cordoned."
    assert RUN_ANNOTATION not in node(table).annotations


async def test_no_cordon_while_somebody_moves_members_and_an_uncordon_all_the_same(tmp_path: Path) -> None:
    table = bench(tmp_path)
    table.world.cordon(node(table, "node-3"), True, None)
    table.world.leases["default"] = Lease("default", LEASE_NAME, holder="bob@desk/9 (20260101-120000-ab12)")
    with pytest.raises(RunStartError, match=r"bob@desk/9 .* holds the lease default/zktui-maintenance\. Nothing was"):
        await table.finish(table.desk.set_cordon(node(table), unschedulable=True))
    assert not node(table).unschedulable
    await table.finish(table.desk.set_cordon(node(table, "node-3"), unschedulable=False))
    assert not node(table, "node-3").unschedulable


async def test_another_node_of_its_name_and_read_only(tmp_path: Path) -> None:
    table = bench(tmp_path)
    with pytest.raises(RunStartError, match="another node of the same name"):
        await table.finish(table.desk.set_cordon(replace(node(table), uid="before"), unschedulable=True))
    closed = bench(tmp_path, read_only=True)
    with pytest.raises(ReadOnlyError):
        await closed.desk.set_cordon(node(closed), unschedulable=True)
    assert table.cluster.calls == closed.cluster.calls == []
