"""A deploy over the PVCs of only some members needs the data loss to be acknowledged."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import FakeApplyClient, acknowledge, get_problem_codes
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import VolumeClaim
from zktui.operations.rollout.leftover_claims import check_leftover_claims
from zktui.operations.rollout.manifest import DeploySpec, render_manifest
from zktui.operations.rollout.service import RolloutService
from zktui.safety.model.errors import UnacknowledgedFindingError
from zktui.safety.model.finding import PERMISSION_CODE

SPEC = DeploySpec("default")


def make_claim(pod: str, **fields: Any) -> VolumeClaim:
    return replace(VolumeClaim("default", f"datadir-{pod}", f"uid-{pod}", volume=f"pv-{pod}"), **fields)


def make_claims(*ordinals: int) -> list[VolumeClaim]:
    return [make_claim(f"zk-{ordinal}") for ordinal in ordinals]


def list_endangered(claims: list[VolumeClaim], **options: Any) -> list[str]:
    findings = check_leftover_claims(render_manifest(replace(SPEC, **options))[-1], claims)
    assert all(finding.needs_acknowledgment for finding in findings)
    return [finding.code.removeprefix("data-loss:default/") for finding in findings]


@pytest.mark.parametrize(
    ("ordinals", "members", "expected"),
    [
        ((0,), None, ["zk-0"]),
        ((2,), 3, ["zk-2"]),
        ((0, 1), 3, ["zk-0", "zk-1"]),
        ((0, 1, 2), 5, ["zk-0", "zk-1", "zk-2"]),
        ((), 3, []),
        ((0,), 1, []),
        ((0, 1, 2), 3, []),
        ((0, 1, 2, 3, 4), 3, []),
        ((3, 4), 3, []),
    ],
)
def test_only_some_members_having_a_claim_is_a_stop(ordinals, members, expected) -> None:
    assert list_endangered(make_claims(*ordinals), members=members) == expected


def test_claims_are_matched_by_the_ensembles_name_in_either_manifest() -> None:
    claims = [make_claim("zoo-0"), make_claim("zk-a-0"), make_claim("zk-10")]
    assert list_endangered(claims) == []
    assert list_endangered(claims, name="zoo", tutorial=True) == ["zoo-0"]


def test_claim_that_is_being_deleted_has_no_data() -> None:
    deleted = make_claim("zk-0", is_terminating=True)
    assert list_endangered([deleted]) == []
    assert list_endangered([deleted, *make_claims(1, 2)]) == ["zk-1", "zk-2"]


def test_unbound_claims_do_not_hide_the_only_volume() -> None:
    unbound = [make_claim(f"zk-{ordinal}", volume="") for ordinal in range(3)]
    assert list_endangered([make_claim("zk-0"), *unbound[1:]]) == ["zk-0"]
    assert list_endangered(unbound[:1]) == ["zk-0"]
    assert list_endangered(unbound) == []


def make_service(claims_reply: Any, *missing: str) -> tuple[RolloutService, FakeApplyClient]:
    async def list_claims(namespace: str):
        return claims_reply

    sim = RolloutSimulator()
    objects: Any = FakeApplyClient(sim, *missing)
    clients = replace(sim.make_clients(), objects=objects)
    clients.cluster.list_claims = list_claims
    return RolloutService(clients, read_only=False), objects


async def test_nothing_is_applied_until_the_loss_is_acknowledged() -> None:
    service, objects = make_service(Success(make_claims(0), 0.0), "statefulsets")
    plan = await service.plan_deploy(SPEC)

    with pytest.raises(UnacknowledgedFindingError):
        await service.execute_deploy(plan, lambda _: None, lambda _: None)
    assert objects.applied == []

    plan = await service.plan_deploy(SPEC, options=acknowledge("data-loss:default/zk-0"))
    await service.execute_deploy(plan, lambda _: None, lambda _: None)
    assert objects.applied[-1] == "StatefulSet"


async def test_preview_only_warns() -> None:
    service, _ = make_service(Success(make_claims(0), 0.0), "statefulsets")
    (finding,) = (await service.plan_deploy(SPEC, preview_only=True)).review.findings
    assert (finding.code, finding.needs_acknowledgment) == ("data-loss:default/zk-0", False)


async def test_existing_statefulset_gets_no_new_member_and_no_stop() -> None:
    service, _ = make_service(Success(make_claims(0), 0.0))
    plan = await service.plan_deploy(SPEC)
    assert not [finding for finding in plan.review.findings if finding.needs_acknowledgment]


async def test_unreadable_claims_block_a_new_ensemble() -> None:
    service, _ = make_service(Rejection(403, "Forbidden", "no", 0.0), "statefulsets")
    assert get_problem_codes(await service.plan_deploy(SPEC)) == [PERMISSION_CODE]
