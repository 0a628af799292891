"""The wording of drills, rollouts and deploys, as the command line prints it and as the screen shows it at 80x23."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.real_names import ENSEMBLE, GKE
from tests.snapshots.dialogs import read_dialog
from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.ui.helpers import get_app, read_screen, wait_for_paint, wait_until
from tests.ui.operations.driver import FakeOperation, make_risk
from tests.unit.core.builders import make_statefulset
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.cli.handlers.document import format_document
from zktui.core.zookeeper.processes import Process
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills import documents as drills
from zktui.operations.drills.model import ProcessOutcome, ProcessReview, StorageOutcome, StorageReview
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.operations.rollout import documents as rollouts
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, FieldConflict
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.deploy_documents import build_deploy_preview, build_deploy_result
from zktui.operations.rollout.diff import Difference
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.member_order import describe_order
from zktui.operations.rollout.result import AbortCause, RolloutResult, RolloutStatus
from zktui.operations.rollout.revisions import Revision
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import read_snapshot
from zktui.operations.rollout.takeover import ChangeOutcome, Takeover
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, UpdateRequest
from zktui.operations.summary import CONFLICT_CODE, ProgressEvent
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import NO_REVIEW, Review
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.operation_screen import OperationScreen
from zktui.tui.widgets.confirm import ConfirmScreen

ZK = Ensemble(make_statefulset(), "zookeeper")
MEMBERS = tuple(f"{ENSEMBLE}-{ordinal}" for ordinal in range(3))
IMAGE_CHANGE = Difference('.spec.containers[name="zookeeper"].image', "zookeeper:3.8", "zookeeper:3.9")


def format_all(**items):
    return "\n\n".join(f"### {name}\n{format_document(item.document)}" for name, item in items.items())


async def read_state(**fields):
    sim = RolloutSimulator(**fields)
    return await read_snapshot(sim.make_ensemble(), sim.make_clients())


def test_process_drill(snapshot):
    quorum = Gate(GateName.QUORUM, GateStatus.OK, "2/3 up without zk-1 (quorum needs 2)", 0.0)
    process = Process("zookeeper", 7, 1, "java QuorumPeerMain")
    review = ProcessReview(ZK, "zk-1", None, False, process, Review(gates=(quorum,)))
    waiting = replace(quorum, status=GateStatus.WAITING, evidence="zk-2 is unreachable", remedy="Bring zk-2 back")
    blockers = (
        Finding.to_block("drill", "Cannot list the processes in zk-1: ps \x1b[31m"),
        Finding.to_block("too-few-voters", waiting.evidence, waiting.remedy),
    )
    outcome = ProcessOutcome("zk-1", True, Path("/drills/1.jsonl"), 0.2, 0.9, 1.4, 4.0, 5.3, "zk-2", 0.7)
    assert snapshot == format_all(
        follower=drills.build_process_preview(review),
        leader=drills.build_process_preview(replace(review, is_leader=True)),
        waiting=drills.build_process_preview(
            replace(review, safety=Review(gates=(waiting,), waiting_gates=(waiting,)))
        ),
        blocked=drills.build_process_preview(replace(review, safety=Review(findings=blockers))),
        passed=drills.build_process_result(outcome),
        failed=drills.build_process_result(
            replace(outcome, ready=None, rejoined=None, leader="", error="zk-1 did not rejoin within 5m00s")
        ),
    )


def test_storage_drill(snapshot):
    review = StorageReview(ZK, True, {}, NO_REVIEW, remarks=("The new StatefulSet adopts the running pods (3)",))
    outcome = StorageOutcome("zk", Path("/drills/1"), 0.5, 0.9, 4.0, ("zk-0", "zk-1", "zk-2"))
    recovery = DrillRecovery(
        Path("/drills/1"), "default", "zk", "u", "/d", "", "zookeeper", "", ("kubectl",), False, {}
    )
    assert snapshot == format_all(
        orphan=drills.build_storage_preview(review),
        read_only=drills.build_storage_preview(replace(review, orphan=False, remarks=()), "Read-only mode."),
        finish=drills.build_finish_preview(recovery),
        passed=drills.build_storage_result(outcome),
        nothing_to_verify=drills.build_storage_result(replace(outcome, data_checked=False)),
        failed=drills.build_storage_result(
            replace(outcome, verified=("zk-0", "zk-1"), missing=("zk-2: data differs",))
        ),
    )


async def test_rollout_status(snapshot):
    complete = await read_state()
    assert snapshot == format_all(
        complete=rollouts.build_status_preview(complete),
        running=rollouts.build_status_preview(await read_state(update_revision="zk-new")),
        paused=rollouts.build_status_preview(await read_state(leader="zk-0", partition=3, update_revision="zk-new")),
        on_delete=rollouts.build_status_preview(await read_state(strategy="OnDelete", update_revision="zk-new")),
        unknown=rollouts.build_status_preview(replace(complete, members=(), failed=True, error="timed out")),
    )


async def test_rollout_history(snapshot):
    revisions = (
        Revision(1, "zk-old", "2026-01-01T00:00:00Z", {}, {}, "two\nlines"),
        Revision(2, "zk-new", "2026-01-02T00:00:00Z", {}, {}, changes=(replace(IMAGE_CHANGE, after="a\x1b[31m"),)),
    )
    state = await read_state()
    assert [format_document(rollouts.build_history_document(r, state)) for r in (revisions, ())] == snapshot


async def test_rollout_previews(snapshot):
    async def preview(action, **changes):
        sim = RolloutSimulator()
        service = RolloutService(sim.make_clients(), read_only=False)
        plan = await service.plan_update(sim.make_ensemble(), UpdateRequest(action))
        return rollouts.build_update_preview(replace(plan, **changes))

    findings = (
        Finding(FindingLevel.WARN, "A certificate expires soon"),
        make_risk("degraded", "default/zk is degraded: zk-0 is not Ready"),
        make_risk("data-loss:default/zk-0", "zk-0 would lose its data"),
    )
    review = Review(findings=findings)
    assert snapshot == format_all(
        **{action.value: await preview(action) for action in UpdateAction},
        unacknowledged=await preview(UpdateAction.RESTART, review=review, snapshot=None),
        acknowledged=await preview(UpdateAction.RESTART, review=review.acknowledge_all(), snapshot=None),
    )


def test_rollout_results(snapshot):
    done = RolloutResult(RolloutStatus.DONE, "Updated 3 members.", 46.4, ("zk-2", "zk-1", "zk-0"), (), 2, 2)
    blocked = RolloutResult(RolloutStatus.BLOCKED, "zk-1 did not rejoin", 61.0, ("zk-2",), ("zk-0",), 1, 1)
    down = make_risk("degraded", "default/zk is degraded: zk-1 is not Ready")
    results = {
        "done": done,
        "blocked": replace(blocked, cause=AbortCause.NOT_REJOINED, min_serving_uncertain=True),
        "leader_restarted": replace(done, min_serving=0),
        "member_down": replace(
            blocked,
            cause=AbortCause.NOT_REJOINED,
            resume_options=StopOptions().acknowledge([down.code]),
            resume_stops=(down,),
        ),
        "taken_over": replace(
            done,
            status=RolloutStatus.STOPPED,
            message="Another client changed the partition from 2 to 0",
            cause=AbortCause.PARTITION_CHANGED,
            manager="ZookeeperCluster zk",
            takeover=Takeover(ChangeOutcome.KEPT, True, done.replaced, done.replaced[1:], 3, 0, "3/3 up, leader zk-1"),
        ),
        "unknown": RolloutResult(RolloutStatus.FAILED, "No reply", 1.0, cause=AbortCause.OUTCOME_UNKNOWN),
    }
    paused = RolloutResult(RolloutStatus.DONE, "Rollouts of zk are paused (partition 3).", 0.1)
    assert snapshot == format_all(
        **{name: rollouts.build_rollout_result(result, "zk", "") for name, result in results.items()},
        paused=rollouts.build_update_result(UpdatePlan(ZK, UpdateRequest(UpdateAction.PAUSE)), paused),
    )


async def test_deploy(snapshot):
    service = ApplyResult("service/zk-hs", {"kind": "Service"}, ApplyStatus.CREATED)
    config = ApplyResult("configmap/zk", {"kind": "ConfigMap"}, ApplyStatus.CONFIGURED)
    sts = ApplyResult("statefulset.apps/zk", {}, ApplyStatus.CONFIGURED, (IMAGE_CHANGE,), replaces_members=True)
    plan = DeployPlan(DeploySpec("default"), results=(service, replace(config, status=ApplyStatus.UNCHANGED), sts))
    conflict = replace(service, status=ApplyStatus.CONFLICT)
    blocker = Finding.to_block(CONFLICT_CODE, f"{conflict.title}: {FieldConflict('kubectl', '.spec.a').message}")
    state, applied = await read_state(), (service, config, sts)

    def end_with(status):
        return build_deploy_result(plan, DeployResult((service, replace(config, status=status, error="no\x1b[31m"))))

    assert snapshot == format_all(
        preview=build_deploy_preview(plan),
        diff=build_deploy_preview(plan, diff_only=True),
        conflict=build_deploy_preview(replace(plan, results=(conflict,), review=Review(findings=(blocker,)))),
        done=build_deploy_result(plan, DeployResult(applied, snapshot=state)),
        timed_out=build_deploy_result(
            plan, DeployResult(plan.results, snapshot=replace(state, members=()), unready_reasons=("zk-0: Pending",))
        ),
        stopped=build_deploy_result(plan, DeployResult((service,), stopped=True)),
        rejected=end_with(ApplyStatus.REFUSED),
        unknown=end_with(ApplyStatus.UNKNOWN),
    )


# -- the screen, with the names of GKE and Strimzi


async def read_real_state():
    state = await read_state(partition=3, update_revision=f"{ENSEMBLE}-7d9f8c6b5d")
    members = tuple(replace(m, pod=replace(m.pod, name=name)) for m, name in zip(state.members, MEMBERS, strict=True))
    ensemble = replace(state.ensemble, statefulset=replace(state.statefulset, name=ENSEMBLE))
    return replace(state, ensemble=ensemble, members=members, quorum=replace(state.quorum, leader=MEMBERS[2]))


@pytest.fixture
def app(tmp_path):
    world = FakeWorld(name=ENSEMBLE, context=GKE.context, node_names=GKE.nodes[:4])
    world.set_ensemble()
    return ZktuiApp(world.make_session(tmp_path))


async def show(pilot, title, preview):
    await wait_for_paint(pilot)
    app, operation = get_app(pilot), FakeOperation()
    operation.title, operation.preview = title, preview
    app.push_screen(OperationScreen(app.session, app.painter, app.diagnosis, app.operation_runner, operation))
    await wait_until(pilot, lambda: operation.prepare_count == 1)
    await pilot.pause()
    return operation


def read_pane(pilot):
    """Return the screen without the banner, which the main screen's snapshots pin."""
    lines = read_screen(pilot).splitlines()
    return "\n".join(lines[next(i for i, line in enumerate(lines) if f"of {ENSEMBLE}" in line) :])


async def test_restart_on_screen(app, snapshot, monkeypatch):
    monkeypatch.setattr("zktui.tui.operations.operation_screen.format_time", lambda _: "12:00:00")
    state = await read_real_state()
    order = describe_order(state, state.members[::-1], rollback=False)
    plan = UpdatePlan(state.ensemble, UpdateRequest(UpdateAction.RESTART), order=order, snapshot=state)
    result = RolloutResult(
        RolloutStatus.BLOCKED, f"{MEMBERS[2]} did not rejoin within 5m00s", 304, (), MEMBERS[:2], 1, 2
    )
    async with app.run_test(size=(80, 23)) as pilot:
        operation = await show(pilot, f"Restart all members of {ENSEMBLE}", rollouts.build_update_preview(plan))
        assert read_pane(pilot) == snapshot(name="preview")
        operation.result = rollouts.build_rollout_result(result, ENSEMBLE, "")
        await pilot.press("enter")
        await pilot.press("y")
        await wait_until(pilot, lambda: operation.confirmations == [""])
        for number in range(30):
            operation.on_progress(ProgressEvent(TIMESTAMP, f"{MEMBERS[2]}: line {number}"))
        await wait_until(pilot, lambda: "line 29" in read_screen(pilot))
        operation.gate.set()
        await wait_until(pilot, lambda: "5m00s" in read_screen(pilot))
        assert read_pane(pilot) == snapshot(name="result")


async def test_confirmation_with_many_problems_on_screen(app, snapshot):
    state = await read_real_state()
    risks = tuple(make_risk("foreign-disruption", f"Node {node} is being drained") for node in GKE.nodes)
    plan = UpdatePlan(state.ensemble, UpdateRequest(UpdateAction.RESTART), review=Review(findings=risks))
    async with app.run_test(size=(80, 23)) as pilot:
        await show(pilot, f"Restart all members of {ENSEMBLE}", rollouts.build_update_preview(plan))
        await pilot.press("s")
        await wait_until(pilot, lambda: isinstance(app.screen, ConfirmScreen))
        await pilot.pause()
        assert read_dialog(pilot) == snapshot


async def test_history_on_screen(app, snapshot):
    state = await read_real_state()
    cause = "helm upgrade --install my-cluster oci://registry.example/charts/zookeeper --version 13.8.7"
    revisions = [Revision(n, f"{ENSEMBLE}-7d9f8c6b5{n}", "2026-01-01T00:00:00Z", {}, {}, cause) for n in (1, 2)]
    status = rollouts.build_status_preview(state)
    preview = replace(status, details=(*status.details, *rollouts.build_history_document(revisions, state)))
    async with app.run_test(size=(80, 23)) as pilot:
        await show(pilot, f"Rollout status and history of {ENSEMBLE}", preview)
        assert read_pane(pilot) == snapshot
