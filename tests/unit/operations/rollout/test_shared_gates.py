"""Tests that a rollout uses the gates and stop findings of a maintenance, and repairs a broken member first."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_statefulset, make_storage
from tests.unit.operations.rollout.helpers import (
    DATA_LOSS_CODE,
    UNDO_PATCH,
    get_problem_codes,
    list_findings,
    make_stuck_rollout,
    plan_update,
    review_replacement,
    run_restart,
    run_rollout,
)
from tests.unit.operations.rollout.simulator import NEW_REVISION, RolloutSimulator, make_node
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.rollout_common import get_exit_code
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.objects import Container, PodSpec, Taint
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import MemberStorage
from zktui.operations.rollout.documents import build_rollout_result, build_update_preview
from zktui.operations.rollout.member_order import describe_quorum
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.revisions import Revision, is_rollback
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import read_snapshot
from zktui.operations.rollout.update_plan import UpdateAction, UpdateRequest
from zktui.operations.summary import (
    ProgressKind,
)
from zktui.safety.model.errors import RunStartError, UnacknowledgedFindingError
from zktui.safety.model.finding import (
    DISRUPTION_CODE,
    Finding,
    FindingLevel,
)
from zktui.safety.model.gate import GateName
from zktui.safety.model.options import StopOptions
from zktui.safety.snapshot import restart_facts

pytestmark = pytest.mark.slow

SCRIPTS = RequiredObject("ConfigMap", "scripts")
SPEC_WITHOUT_VOLUME = PodSpec(containers=(Container("zookeeper", "zookeeper:3.9"),), durable_volumes=())


@pytest.mark.parametrize(("spare", "partitions"), [(None, [5]), (0, [5, 4, 5])])
async def test_five_voters_keep_one_spare_by_default(spare: int | None, partitions: list[int]) -> None:
    sim = RolloutSimulator(replicas=5)
    sim.servers["zk-0"].broken = True
    result, _ = await run_rollout(sim, options=StopOptions(spare=spare))
    assert sim.partitions == partitions
    assert ("--spare 0" in result.message) is (spare is None)
    assert ("controller" in result.message and "zk-0" in result.message) is (spare == 0)


async def test_stop_reverts_release_that_controller_has_not_acted_on() -> None:
    sim = RolloutSimulator(controller_running=False)
    result, _ = await run_rollout(sim, should_stop=lambda: sim.partition == 2 or len(sim.partitions) > 2)
    assert (result.status, sim.partitions) == (RolloutStatus.STOPPED, [3, 2, 3])


async def test_acknowledged_degradation_does_not_waive_spare_voter() -> None:
    sim = RolloutSimulator(replicas=5)
    sim.servers["zk-0"].broken = True
    result = await run_restart(sim, "degraded")
    assert (result.status, sim.partitions) == (RolloutStatus.BLOCKED, [5])


@pytest.mark.smoke
async def test_unsynced_follower_blocks_rollout() -> None:
    sim = RolloutSimulator(synced_followers=1)
    result, _ = await run_rollout(sim)
    assert (result.status, sim.recreated) == (RolloutStatus.BLOCKED, [])
    assert result.cause is AbortCause.TIMEOUT and "sync" in result.message


async def test_foreign_disruption_blocks_rollout_unless_acknowledged() -> None:
    nodes = {"node-1": make_node("node-1", taints=(Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),))}
    result, _ = await run_rollout(RolloutSimulator(nodes=nodes))
    assert (result.status, result.replaced) == (RolloutStatus.BLOCKED, ())
    assert GateName.ALONE.label in result.message and "node-1" in result.message
    plan = await plan_update(RolloutSimulator(nodes=nodes))
    assert get_problem_codes(plan) == [DISRUPTION_CODE]
    assert (await run_restart(RolloutSimulator(nodes=nodes), DISRUPTION_CODE)).status is RolloutStatus.DONE


async def test_member_failing_on_new_template_blocks_rollout() -> None:
    sim = RolloutSimulator(replicas=5, partition=4, annotations={HELD_ANNOTATION: "0"}, update_revision=NEW_REVISION)
    sim.servers["zk-4"].revision, sim.servers["zk-4"].broken = NEW_REVISION, True
    result, _ = await run_rollout(sim, None, options=StopOptions(spare=0))
    assert (result.status, sim.partitions) == (RolloutStatus.BLOCKED, [5])
    assert GateName.SETTLED.label in result.message and "zk-4" in result.message


async def test_undo_repairs_broken_member_first_with_partition_held() -> None:
    sim = make_stuck_rollout()
    held_partitions: list[int | None] = []
    sim.hooks.append(lambda s: held_partitions.append(s.partition) if s.servers["zk-1"].deleted_at else None)
    result, _ = await run_rollout(sim, UNDO_PATCH, rollback=True)
    assert (result.status, result.replaced, sim.recreated) == (RolloutStatus.DONE, ("zk-1", "zk-2"), ["zk-1", "zk-2"])
    assert (sim.evicted, set(held_partitions), result.min_serving) == (["zk-1"], {3}, 2)
    assert (sim.partition, sim.annotations) == (0, {})


async def test_corrected_template_reaches_repaired_member_in_ordinal_order() -> None:
    sim = make_stuck_rollout()
    result, _ = await run_rollout(sim, {"spec": {"template": {"revision": "zk-fixed"}}})
    assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))
    assert sim.recreated == ["zk-1", "zk-2", "zk-1", "zk-0"]


async def test_undo_evicts_broken_highest_member_under_ordered_ready() -> None:
    sim = RolloutSimulator(
        partition=2, annotations={HELD_ANNOTATION: "0"}, update_revision=NEW_REVISION, pod_management="OrderedReady"
    )
    sim.servers["zk-2"].revision, sim.servers["zk-2"].broken, sim.leader = NEW_REVISION, True, "zk-0"
    result, _ = await run_rollout(sim, UNDO_PATCH, rollback=True)
    assert (result.status, sim.evicted, sim.recreated) == (RolloutStatus.DONE, ["zk-2"], ["zk-2"])


async def test_repair_waits_for_manual_deletion_without_evict_permission() -> None:
    sim = make_stuck_rollout(eviction_rejections=[Rejection(403, "Forbidden", "no evictions", 0.0)])
    sim.hooks.append(lambda s: setattr(s.servers["zk-1"], "deleted_at", s.time) if s.time == 1010 else None)
    result, events = await run_rollout(sim, UNDO_PATCH, rollback=True)
    assert (result.status, sim.evicted, sim.recreated) == (RolloutStatus.DONE, [], ["zk-1", "zk-2"])
    assert sum("delete pod zk-1" in event.text for event in events if event.kind is ProgressKind.STEP) == 1


async def test_failed_undo_repairs_once_and_does_not_recommend_undo() -> None:
    sim = make_stuck_rollout(replacements_start=False)
    result, _ = await run_rollout(sim, UNDO_PATCH, rollback=True)
    assert (result.status, sim.recreated, result.outdated) == (RolloutStatus.BLOCKED, ["zk-1"], ("zk-2",))
    text = format_document(build_rollout_result(result, "zk", "").document)
    assert "rollout resume" in text and "undo" not in text
    assert (await plan_update(sim, UpdateAction.RESUME)).rollback, "resuming an undo is still a rollback"
    assert "undo" not in " ".join(problem.remedy for problem in (await plan_update(sim)).review.problems)


def test_update_to_reused_revision_is_rollback() -> None:
    older, newer = (Revision(1, "", f"2026-01-0{day}T00:00:00Z", {}, {}) for day in (1, 2))
    sts = make_statefulset(current_revision="a", update_revision="b")
    assert (is_rollback(sts, (older, newer)), is_rollback(sts, (newer, older))) == (False, True)


@pytest.mark.parametrize("strategy", ["RollingUpdate", "OnDelete"])
async def test_standalone_member_is_restarted_only_with_data_loss_code(strategy: str) -> None:
    sim = RolloutSimulator(strategy)
    sim.servers["zk-0"].standalone = True
    with pytest.raises(UnacknowledgedFindingError, match="standalone"):
        await run_restart(sim, "degraded", "data-loss:default/zk-1")
    assert sim.patches == []
    result = await run_restart(sim, "degraded", DATA_LOSS_CODE)
    assert (result.status, sim.recreated[0], result.min_serving) == (RolloutStatus.DONE, "zk-0", 2)


async def test_data_loss_missed_by_review_blocks_rollout() -> None:
    sim = RolloutSimulator("OnDelete")
    sim.servers["zk-0"].standalone = True
    result, _ = await run_rollout(sim)
    assert (result.status, sim.evicted) == (RolloutStatus.BLOCKED, [])
    assert f"--acknowledge {DATA_LOSS_CODE}" in result.message


async def test_accepted_outage_of_a_single_server_is_no_accepted_data_loss() -> None:
    assert (await run_restart(RolloutSimulator(replicas=1), "outage")).replaced == ("zk-0",)
    sim = RolloutSimulator(replicas=1, spec=SPEC_WITHOUT_VOLUME)
    with pytest.raises(UnacknowledgedFindingError, match="zk-0"):
        await run_restart(sim, "outage")
    assert (await run_restart(sim, "outage", DATA_LOSS_CODE)).replaced == ("zk-0",)


@pytest.mark.parametrize(("acknowledged", "exit_code"), [((), 1), ((DATA_LOSS_CODE,), 0)])
async def test_single_server_restarting_with_lower_zxid_is_data_loss(
    acknowledged: tuple[str, ...], exit_code: int
) -> None:
    sim = RolloutSimulator(replicas=1)
    sim.hooks.append(lambda s: setattr(s, "zxid_counter", 0) if s.recreated else None)
    result = await run_restart(sim, "outage", *acknowledged)
    assert (get_exit_code(result), result.cause) == (exit_code, None if acknowledged else AbortCause.DATA_LOSS)


async def test_expired_certificate_needs_its_own_code(monkeypatch: pytest.MonkeyPatch) -> None:
    async def report_expiry(*_: object) -> tuple[Finding, ...]:
        return (
            Finding(
                FindingLevel.STOP,
                "the certificate expired",
                "renew it",
                "expired-certificate",
                needs_acknowledgment=True,
            ),
        )

    monkeypatch.setattr(restart_facts, "check_containers", report_expiry)
    sim = RolloutSimulator()
    with pytest.raises(UnacknowledgedFindingError, match="expired"):
        await run_restart(sim)
    assert sim.patches == []
    assert (await run_restart(sim, "expired-certificate")).status is RolloutStatus.DONE


async def test_no_acknowledgment_bypasses_failed_pod_list(monkeypatch: pytest.MonkeyPatch) -> None:
    async def time_out(*_: object, **__: object) -> NoResponse:
        return NoResponse("timed out", 0.0)

    sim = RolloutSimulator()
    monkeypatch.setattr(type(sim.make_clients().cluster), "list_pods", time_out)
    with pytest.raises(RunStartError, match="timed out"):
        await run_restart(sim, "quorum-unknown", "pods-unknown")
    assert sim.patches == []


async def test_unknown_quorum_is_not_described_as_count() -> None:
    sim = RolloutSimulator()
    snapshot = await read_snapshot(sim.make_ensemble(), sim.make_clients())
    unknown = replace(
        snapshot,
        quorum=QuorumStatus(
            QuorumHealth.UNKNOWN, 3, 0, problem=QuorumReason(QuorumCause.NO_RECENT_RESPONSE, ("zk-0",))
        ),
    )
    assert "no recent response from zk-0" in describe_quorum(unknown) and "/3" not in describe_quorum(unknown)


async def test_disk_space_must_be_acknowledged() -> None:
    sim = RolloutSimulator(storage={"zk-0": make_storage(70)})
    with pytest.raises(UnacknowledgedFindingError, match="70 MiB free"):
        await run_restart(sim)
    assert sim.patches == []
    assert (await run_restart(sim, "disk-space")).status is RolloutStatus.DONE


async def test_disk_that_fills_up_holds_the_next_member() -> None:
    sim = RolloutSimulator()
    sim.hooks.append(lambda sim: sim.recreated and sim.storage.update({"zk-0": make_storage(70)}))
    result, _ = await run_rollout(sim)
    assert (result.cause, sim.recreated) == (AbortCause.TIMEOUT, ["zk-2"])
    assert "--acknowledge disk-space" in result.message


async def test_disk_space_does_not_stop_an_undo() -> None:
    sim = RolloutSimulator(storage={"zk-0": make_storage(70)})
    (warning,) = list_findings((await plan_update(sim, UpdateAction.UNDO)).review)
    assert (warning.level, warning.code, warning.needs_acknowledgment) == (FindingLevel.WARN, "disk-space", False)
    result, _ = await run_rollout(sim, rollback=True)
    assert result.status is RolloutStatus.DONE


def make_needy_rollout() -> RolloutSimulator:
    return RolloutSimulator(spec=PodSpec(required_objects=(SCRIPTS,)), missing={SCRIPTS.name})


async def test_missing_object_holds_a_restart_but_not_an_undo() -> None:
    sim = make_needy_rollout()
    with pytest.raises(UnacknowledgedFindingError, match="ConfigMap scripts does not exist"):
        await run_restart(sim)
    assert (await run_rollout(make_needy_rollout()))[0].cause is AbortCause.TIMEOUT
    assert list_findings((await plan_update(sim, UpdateAction.UNDO)).review) == (), (
        "the restored template does not need it"
    )
    assert (await run_rollout(sim, rollback=True))[0].status is RolloutStatus.DONE


@pytest.mark.parametrize(("applied", "codes"), [((), ["missing-dependency"]), ((SCRIPTS,), [])])
async def test_object_that_comes_with_the_new_template_is_not_missing(applied, codes) -> None:
    sim = make_needy_rollout()
    container = {"name": "zookeeper", "volumeMounts": [{"name": "scripts", "mountPath": "/scripts"}]}
    volume = {"name": "scripts", "configMap": {"name": SCRIPTS.name}}
    template = {"spec": {"containers": [container], "volumes": [volume]}}
    findings = await review_replacement(sim, template, applied=frozenset(applied))
    assert [finding.code for finding in findings] == codes


async def test_missing_exec_permission_is_a_note() -> None:
    sim = RolloutSimulator(storage={f"zk-{n}": MemberStorage(0, error="forbidden", denied=True) for n in range(3)})
    plan = await plan_update(sim)
    assert [(f.level, f.code) for f in list_findings(plan.review)] == [(FindingLevel.INFO, "storage-unchecked")]
    without_sessions = replace(plan, review=replace(plan.review, findings=list_findings(plan.review)))
    assert "warning" not in format_document(build_update_preview(without_sessions).document)


@pytest.mark.parametrize(("refuses_new", "stops"), [(True, ["pod-rejected"]), (False, [])])
async def test_rollout_is_judged_by_the_admission_of_its_new_template(refuses_new, stops):
    def refuse_pod(pod):
        is_new = "kubectl.kubernetes.io/restartedAt" in pod["metadata"]["annotations"]
        return "no PriorityClass with name high was found" if is_new == refuses_new else ""

    sim = RolloutSimulator()
    sim.refuse_pod = refuse_pod
    service = RolloutService(sim.make_clients(), read_only=False)
    plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESTART))
    assert [finding.code for finding in plan.review.findings if finding.needs_acknowledgment] == stops
    assert sim.patches == []
