"""A rollout that another client takes over, in virtual time. The simulator is the witness."""

import itertools

import pytest

from tests.unit.operations.rollout.helpers import (
    DEPLOY_SPEC,
    TEMPLATE_PATCH,
    FakeApplyClient,
    make_service_with_client,
    plan_update,
    run_rollout,
)
from tests.unit.operations.rollout.other_writers import add_annotation, interfere, remove_partition, revert_template
from tests.unit.operations.rollout.simulator import NEW_REVISION, RolloutSimulator, _FakeDynamicClient
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.rollout_common import ChangeOptions, build_progress_printer, build_result_fields, get_exit_code
from zktui.core.interfaces import NoResponse, Success
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.operations.rollout.documents import build_rollout_result
from zktui.operations.rollout.result import RolloutStatus
from zktui.operations.rollout.takeover import UNCHECKED_WARNING, ChangeOutcome
from zktui.operations.summary import (
    ProgressKind,
)

pytestmark = pytest.mark.slow

ALL = ("zk-2", "zk-1", "zk-0")


def revert_all(sim):
    remove_partition(sim)
    revert_template(sim)


def overwrite_all(sim):
    sim.partition, sim.template, sim.update_revision = 0, {"metadata": {"labels": {"x": "y"}}}, "zk-other"


def render(result):
    return format_document(build_rollout_result(result, "zk", "").document)


@pytest.mark.parametrize(
    ("change", "outcome"),
    [
        (remove_partition, ChangeOutcome.KEPT),
        (revert_all, ChangeOutcome.REVERTED),
        (revert_template, ChangeOutcome.REVERTED),
        (overwrite_all, ChangeOutcome.OVERWRITTEN),
    ],
)
async def test_report_matches_the_cluster_whenever_control_is_lost(change, outcome):
    for second in itertools.count(1):
        sim = RolloutSimulator()
        # Once the last member is released, the partition is 0, and removing it changes nothing.
        lowest, at = int(change is remove_partition), sim.time + second
        moment = interfere(sim, change, lambda s=sim, at=at, low=lowest: s.time >= at and (s.partition or 0) >= low)
        result, events = await run_rollout(sim, dwell=3.0)
        if not moment:
            break
        takeover, text = result.takeover, render(result)
        assert takeover is not None and (takeover.change, takeover.finished) == (outcome, True), second
        for _ in range(60):
            await sim.sleep(1.0)
        assert (list(takeover.restarted), result.elections) == (sim.recreated, sim.epoch - 1), second
        assert (result.outdated, result.min_serving) == ((), 2 if sim.recreated else 3)
        warnings = [event for event in events if event.kind is ProgressKind.WARNING]
        assert warnings[0].timestamp == 1_700_000_000.0 + moment[0], "the warning must come with the next poll"
        assert any(UNCHECKED_WARNING in event.text for event in warnings) is bool(takeover.unchecked)
        if change is not revert_template:
            assert not any("spec" in patch for patch in sim.patches[moment[1] :]), "zktui must not fight back"
        assert (sim.annotations, sim.partition or 0, get_exit_code(result)) == ({}, 0, 130)
        assert "rollout resume" not in text and "rollout undo" not in text
    assert second > 20


@pytest.mark.parametrize(("change", "unchecked"), [(remove_partition, ALL), (revert_all, ())])
async def test_reset_before_first_poll(monkeypatch, change, unchecked):
    sim, patch = RolloutSimulator(), _FakeDynamicClient.patch

    async def patch_and_reconcile(*args):
        reply = await patch(*args)
        if len(sim.patches) == 1:
            change(sim)
            sim.generation += 1
            await sim.sleep(1.0)
            await sim.sleep(2.0)  # The first pod is already replaced when zktui looks again.
        return reply

    monkeypatch.setattr(_FakeDynamicClient, "patch", patch_and_reconcile)
    result, _ = await run_rollout(sim)
    assert result.takeover is not None and result.takeover.unchecked == unchecked == tuple(sim.recreated)
    assert (result.elections, sim.partitions) == (sim.epoch - 1, [3])


@pytest.mark.smoke
async def test_reset_at_closed_gate_reports_quorum_loss():
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True

    def reset(_):
        remove_partition(sim)
        sim.servers["zk-1"].deleted_at = sim.time  # as the controller does with a pod that is not Ready

    interfere(sim, reset, lambda: sim.time >= 1010)
    interfere(sim, lambda _: setattr(sim.servers["zk-0"], "broken", False), lambda: sim.time >= 1030)
    result, _ = await run_rollout(sim)
    assert result.takeover is not None and result.takeover.unchecked == tuple(sim.recreated) == ("zk-1", "zk-2", "zk-0")
    assert (result.min_serving, result.elections) == (1, 2)
    # An outage of seven polls, and elections of two. The upper bound of each includes one more interval.
    assert result.takeover.seconds_without_quorum == 8 + 3 * result.elections


async def test_released_member_does_not_count_as_unchecked():
    sim = RolloutSimulator(metadata={"ownerReferences": [{"kind": "Zoo", "name": "z", "controller": True}]})
    interfere(sim, remove_partition, lambda: sim.recreated)
    fields = build_result_fields((await run_rollout(sim))[0])
    assert (fields["managedBy"], fields["replaced"], fields["left"]) == ("Zoo z", [*ALL], [])
    assert isinstance(fields["takeover"], dict) and fields["takeover"]["unchecked"] == ["zk-1", "zk-0"]


async def test_switch_from_on_delete_is_takeover():
    sim = RolloutSimulator("OnDelete")
    interfere(sim, lambda _: setattr(sim, "strategy", "RollingUpdate"), lambda: sim.evicted)
    result, _ = await run_rollout(sim)
    assert result.takeover is not None and (result.takeover.unchecked, sim.evicted) == (("zk-2", "zk-0"), ["zk-1"])


async def test_pause_by_another_user_keeps_the_hold_and_suggests_resume():
    sim = RolloutSimulator()
    interfere(sim, lambda _: setattr(sim, "partition", 3), lambda: sim.recreated)
    result, events = await run_rollout(sim)
    assert (result.outdated, sim.partition, sim.annotations) == (("zk-0", "zk-1"), 3, {HELD_ANNOTATION: "0"})
    assert "rollout resume" in render(result) and not any(UNCHECKED_WARNING in event.text for event in events)


async def test_addition_to_template_is_rolled_out_while_all_members_are_held():
    sim = RolloutSimulator()
    interfere(sim, add_annotation, lambda: sim.partition == 3)
    result, _ = await run_rollout(sim, dwell=3.0)
    assert (result.status, result.replaced, result.takeover) == (RolloutStatus.DONE, ALL, None)


async def test_revert_of_resumed_rollout_is_recognized_by_revision():
    sim = RolloutSimulator(partition=3, update_revision=NEW_REVISION, template=TEMPLATE_PATCH["spec"]["template"])
    sim.annotations[HELD_ANNOTATION] = "0"
    interfere(sim, revert_all, lambda: sim.recreated)
    result, _ = await run_rollout(sim, None)
    assert result.takeover is not None and result.takeover.change is ChangeOutcome.REVERTED


@pytest.mark.parametrize("stops", [True, False])
async def test_watch_ends_on_request_or_at_its_limit(stops):
    sim = RolloutSimulator(fails_on=("zk-1", NEW_REVISION))
    moment = interfere(sim, remove_partition, lambda: sim.recreated)
    result, _ = await run_rollout(sim, should_stop=lambda: stops and "zk-1" in sim.recreated)
    assert result.takeover is not None and (result.takeover.finished, result.outdated) == (False, ("zk-0",))
    assert (sim.time - moment[0] > 60) is not stops
    assert "rollout status" in render(result) and "rollout resume" not in render(result)
    assert sim.lease is not None and not sim.lease.holder


async def test_change_is_unknown_if_statefulset_cannot_be_read(monkeypatch):
    async def time_out(*_):
        return NoResponse("timed out", 0.0)

    sim = RolloutSimulator()
    interfere(sim, revert_all, lambda: sim.recreated)
    interfere(sim, lambda _: monkeypatch.setattr(_FakeDynamicClient, "read", time_out), lambda: sim.recreated)
    result, _ = await run_rollout(sim)
    assert result.takeover is not None and result.takeover.change is ChangeOutcome.UNKNOWN


@pytest.mark.parametrize(("change", "restarted"), [(remove_partition, ALL), (revert_template, ())])
async def test_deploy_notices_reset_right_after_its_apply(change, restarted):
    class ReconciledClient(FakeApplyClient):
        async def apply(self, resource, document, *, force=False, dry_run=False):
            reply = await super().apply(resource, document, force=force, dry_run=dry_run)
            if dry_run or document["kind"] != "StatefulSet":
                return reply
            sim.apply_patch({"spec": {"template": TEMPLATE_PATCH["spec"]["template"]}})
            applied = sim.make_document()
            change(sim)
            sim.generation += 1
            return Success(applied, sim.time)

    sim = RolloutSimulator()
    service = make_service_with_client(sim, ReconciledClient(sim))
    result = await service.execute_deploy(await service.plan_deploy(DEPLOY_SPEC), lambda _: None, lambda _: None)
    assert result.rollout is not None and result.rollout.takeover is not None
    assert result.rollout.takeover.unchecked == restarted == tuple(sim.recreated)


async def test_annotation_that_outlasted_a_reset_does_not_block_restart():
    sim = RolloutSimulator(partition=None, annotations={HELD_ANNOTATION: "none"})
    assert not (await plan_update(sim)).review.problems


async def test_json_output_still_warns_at_once(capsys):
    sim = RolloutSimulator()
    interfere(sim, remove_partition, lambda: sim.recreated)
    for event in (await run_rollout(sim))[1]:
        build_progress_printer(ChangeOptions(output="json"))(event)
    output = capsys.readouterr()
    assert (output.out, len(output.err.splitlines())) == ("", 2) and UNCHECKED_WARNING in output.err
