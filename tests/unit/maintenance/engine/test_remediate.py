"""A repair that replaces a member passes the same gates as an eviction."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.maintenance.gates.test_remediations import discard, widowed
from tests.unit.maintenance.sim.fakes import Bench
from zktui.core.interfaces import Reply, Success
from zktui.core.kube.objects import PersistentVolume, VolumeClaim
from zktui.maintenance.model.errors import RunStartError


async def test_a_member_is_not_discarded_while_another_is_being_disrupted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bench = Bench(widowed(), tmp_path)
    offer = discard(bench.world)

    async def list_claims(_: str) -> Reply[tuple[VolumeClaim, ...]]:
        return Success(bench.world.claims(), bench.clock.now())

    async def list_volumes() -> Reply[tuple[PersistentVolume, ...]]:
        return Success(bench.world.volumes(), bench.clock.now())

    monkeypatch.setattr(bench.cluster, "list_claims", list_claims)
    monkeypatch.setattr(bench.cluster, "list_volumes", list_volumes)
    bench.world.deleted_by_us.add(bench.world.leader)
    with pytest.raises(RunStartError, match="The alone gate is closed"):
        await bench.finish(bench.desk.remediate(offer, offer.confirmation))
    assert not any(call.startswith("delete") for call in bench.cluster.calls)
    bench.world.deleted_by_us.clear()
    assert (await bench.finish(bench.desk.remediate(offer, offer.confirmation))).startswith("Done: delete claim")
