"""Tests that a remediation that replaces a member passes the same gates as an eviction."""

from pathlib import Path

import pytest

from tests.unit.maintenance.rules.stranded_members import get_discard_action, make_stranded_member_world
from tests.unit.maintenance.sim.fakes import Harness
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.objects import DisruptionBudget, Node, PersistentVolume, PodKey, Taint, VolumeClaim
from zktui.maintenance.engine.requests.remediate import interpret_reply
from zktui.maintenance.state.effects import CreateBudget, DeletePod, Remediation, TaintNode
from zktui.safety.model.errors import RunStartError


async def test_member_is_not_discarded_while_another_is_disrupted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    harness = Harness(make_stranded_member_world(), tmp_path)
    action = get_discard_action(harness.world)

    async def list_claims(_: str) -> Reply[tuple[VolumeClaim, ...]]:
        return Success(harness.world.list_claims(), harness.clock.now())

    async def list_volumes() -> Reply[tuple[PersistentVolume, ...]]:
        return Success(harness.world.list_volumes(), harness.clock.now())

    monkeypatch.setattr(harness.cluster, "list_claims", list_claims)
    monkeypatch.setattr(harness.cluster, "list_volumes", list_volumes)
    harness.world.disruption_targets.add(harness.world.leader)
    with pytest.raises(RunStartError, match="disrupted by someone else"):
        await harness.run_until_complete(harness.service.remediate(action, action.confirmation))
    assert not any(call.startswith("delete") for call in harness.cluster.calls)
    harness.world.disruption_targets.clear()
    message = await harness.run_until_complete(harness.service.remediate(action, action.confirmation))
    assert "default/data-zk-1" in message


@pytest.mark.parametrize(
    ("change", "succeeded"),
    [
        (DeletePod(PodKey("default", "zk-0", "uid")), True),
        (TaintNode(Node("node-1", "uid"), Taint("key", "", "NoExecute"), present=False), True),
        (TaintNode(Node("node-1", "uid"), Taint("key", "", "NoExecute")), False),
        (CreateBudget(DisruptionBudget("default", "zk-pdb", "")), False),
    ],
    ids=["delete pod", "remove taint", "add taint", "create PDB"],
)
def test_not_found_is_success_only_for_removal(change: Remediation, succeeded: bool) -> None:
    assert interpret_reply(change, Rejection(404, "NotFound", "not found", 0.0))[1] is succeeded
