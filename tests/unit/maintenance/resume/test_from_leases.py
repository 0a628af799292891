"""Tests for how `MaintenanceService` finds, takes over and resumes unfinished runs, in virtual time."""

import asyncio
import json
import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.resume.interrupted_runs import (
    MANUAL_HOLD_OPTIONS,
    QUICK_OPTIONS,
    assert_run_completes,
    get_unfinished_run,
    kill_run,
    make_resume_harness,
    make_service,
    start_and_kill_run,
    start_run,
)
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import Harness
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, Reply
from zktui.core.kube.objects import Container, Lease, PodKey, PodSpec, StatefulSet
from zktui.maintenance.model.options import NO_HOLD, OptionChanges
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand, UnfinishedRun
from zktui.maintenance.service import MaintenanceService
from zktui.maintenance.state.journal import list_run_journals, read_journal
from zktui.maintenance.state.lease_record import decode_record
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION
from zktui.safety.journal.file import FileJournal, has_live_writer
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import (
    ConfirmationMissingError,
    ReadOnlyError,
    RunInProgressError,
    RunStartError,
    RunStillHeldError,
)
from zktui.safety.model.object_names import RUN_ANNOTATION, STATE_ANNOTATION


def make_remote_service(harness: Harness) -> MaintenanceService:
    return make_service(harness, harness.state_dir / "elsewhere", "bob@desk/7")


async def observe_run(harness: Harness, service: MaintenanceService, seconds: float) -> UnfinishedRun:
    """Scan for the unfinished run, wait `seconds`, and return it from a second scan."""
    await get_unfinished_run(harness, service)
    end = harness.clock.now() + seconds
    await harness.run_until_complete(harness.clock.sleep(seconds))
    assert harness.clock.now() >= end
    return await get_unfinished_run(harness, service)


async def test_next_step_is_sentence_about_single_member(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_run(harness)

    def is_drained_step_saved() -> bool:
        lease = harness.world.leases.get(NAMESPACE)
        return lease is not None and '"step":"drained"' in lease.annotations.get(STATE_ANNOTATION, "")

    await harness.clock.advance_until(is_drained_step_saved)
    await kill_run(harness, engine)
    unfinished = await get_unfinished_run(harness, make_service(harness, tmp_path))
    assert re.findall(r"\w+-\d", unfinished.next_step) == ["zk-1", "node-2"]


async def test_run_killed_on_this_machine_is_free_immediately(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_and_kill_run(harness, pod="zk-1")
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    assert (unfinished.run_id, unfinished.namespace, unfinished.status) == (engine.run.id, NAMESPACE, RunStatus.RUNNING)
    assert (unfinished.free, unfinished.wait, unfinished.confirmation) == (True, 0.0, "")
    assert unfinished.holder == f"ann@laptop/1 ({engine.run.id})"
    assert unfinished.cordoned == ("node-2",) and unfinished.members_down == ("zk-1",)
    assert (unfinished.note, unfinished.options) == ("new kernel", QUICK_OPTIONS)
    assert [n.step for n in unfinished.nodes] == [NodeStep.DRAIN, NodeStep.PENDING]
    assert "zk-1" in unfinished.next_step
    assert unfinished.manual_commands == (
        "kubectl -n default get pods -l app=zk -o wide",
        f"# Uncordon {UNCORDON_CONDITION}.",
        "kubectl uncordon node-2",
        "kubectl annotate --overwrite nodes node-2 zktui/kept- "
        "cluster-autoscaler.kubernetes.io/scale-down-disabled- karpenter.sh/do-not-disrupt-",
        "kubectl -n default delete lease zktui-maintenance",
        "# Not started: node-3",
    )
    await harness.run_until_complete(service.resume(unfinished))
    await assert_run_completes(harness, service)
    first, second = list_run_journals(tmp_path, engine.run.id)
    assert second.name == f"{engine.run.id}.2.jsonl"
    assert first.name in read_journal(second)[0].text and "ann@laptop/1" in read_journal(second)[0].text


@pytest.mark.slow
async def test_late_lease_write_of_killed_process_does_not_stop_the_resume(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path)
    await harness.run_until_complete(service.resume(await get_unfinished_run(harness, service)))
    lease = harness.world.leases[NAMESPACE]
    assert lease.holder.startswith("ann@laptop/1")
    harness.world.put_lease(lease, create=False)
    await assert_run_completes(harness, service)


@pytest.mark.slow
async def test_remote_takeover_needs_lease_expiry_and_confirmation(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_and_kill_run(harness)
    service = make_remote_service(harness)
    unfinished = await get_unfinished_run(harness, service)
    assert (unfinished.free, unfinished.confirmation) == (False, engine.run.id)
    assert unfinished.wait == pytest.approx(40.0, abs=0.1)  # pyright: ignore[reportUnknownMemberType]  # pytest.approx
    with pytest.raises(RunStillHeldError) as exc_info:
        await harness.run_until_complete(service.resume(unfinished, engine.run.id))
    assert exc_info.value.wait is not None and 0 < exc_info.value.wait <= 40
    unfinished = await observe_run(harness, service, 39.0)
    assert not unfinished.free and unfinished.wait is not None and unfinished.wait < 2
    unfinished = await observe_run(harness, service, 3.0)
    assert unfinished.free and unfinished.wait == 0
    for confirmation in ("", "yes", engine.run.id[:-1]):
        with pytest.raises(ConfirmationMissingError):
            await harness.run_until_complete(service.resume(unfinished, confirmation))
    await harness.run_until_complete(service.resume(unfinished, engine.run.id))
    await assert_run_completes(harness, service)
    assert "bob@desk/7" in decode_record(harness.world.leases[NAMESPACE].annotations[STATE_ANNOTATION]).holder


@pytest.mark.parametrize("offset", [-600.0, 600.0], ids=["behind", "ahead"])
async def test_lease_expiry_ignores_clock_skew(tmp_path: Path, offset: float) -> None:
    """As in client-go, expiry is judged by watching the Lease, even if its renew time is off by ten minutes."""
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    lease = harness.world.leases[NAMESPACE]
    assert lease.renewed_at is not None
    harness.world.leases[NAMESPACE] = replace(lease, renewed_at=lease.renewed_at + offset)
    service = make_remote_service(harness)
    assert not (await get_unfinished_run(harness, service)).free
    assert not (await observe_run(harness, service, 30.0)).free
    assert (await observe_run(harness, service, 11.0)).free


@pytest.mark.slow
async def test_live_run_never_becomes_free(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_run(harness, MANUAL_HOLD_OPTIONS)
    await harness.clock.advance_until(lambda: engine.run.nodes[0].step is NodeStep.HOLD)
    assert await harness.run_until_complete(harness.service.list_unfinished()) == (), (
        "this process's own run is not listed"
    )
    local, remote = make_service(harness, tmp_path), make_remote_service(harness)
    unfinished = await get_unfinished_run(harness, local)
    assert (unfinished.free, unfinished.wait) == (False, None)
    with pytest.raises(RunStillHeldError, match="this machine"):
        await harness.run_until_complete(local.resume(unfinished))
    for _ in range(6):
        assert not (await observe_run(harness, remote, 15.0)).free
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert harness.service.task is not None
    await harness.run_until_complete(harness.service.task)
    # The aborted run left its node cordoned, so it is unfinished and anyone can resume it.
    unfinished = await get_unfinished_run(harness, remote)
    assert unfinished.status == RunStatus.ABORTED
    assert (unfinished.free, unfinished.confirmation, unfinished.holder) == (True, "", "")
    await harness.run_until_complete(remote.resume(unfinished, changes=OptionChanges(NO_HOLD)))
    await assert_run_completes(harness, remote)


async def test_resume_is_rejected_if_lease_changed_since_scan(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_and_kill_run(harness)
    service = make_remote_service(harness)
    unfinished = await observe_run(harness, service, 41.0)
    assert unfinished.free
    lease = harness.world.leases[NAMESPACE]
    harness.world.put_lease(replace(lease, renewed_at=harness.clock.timestamp()), create=False)
    with pytest.raises(RunStillHeldError):
        await harness.run_until_complete(service.resume(unfinished, engine.run.id))
    lease = harness.world.leases[NAMESPACE]
    harness.world.put_lease(replace(lease, holder="eve@other/3"), create=False)
    with pytest.raises(RunStillHeldError, match="eve@other"):
        await harness.run_until_complete(service.resume(unfinished, engine.run.id))


@pytest.mark.parametrize(
    "reply", [Rejection(500, "InternalError", "leader changed", 0.0), NoResponse("timed out", 0.0)]
)
async def test_unreadable_lease_is_not_reported_as_deleted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reply: Reply[Lease]
) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)

    async def fail_get_lease(*_: str) -> Reply[Lease]:
        return reply

    for action in (service.resume, service.abandon):
        with monkeypatch.context() as patch:
            patch.setattr(harness.cluster, "get_lease", fail_get_lease)
            with pytest.raises(RunStartError, match="default/zktui-maintenance: ") as exc_info:
                await harness.run_until_complete(action(unfinished))
            assert "Try again" in exc_info.value.hint
    del harness.world.leases[NAMESPACE], harness.world.nodes["node-2"], harness.world.nodes["node-3"]
    with pytest.raises(RunStartError, match="not found"):
        await harness.run_until_complete(service.resume(unfinished))


@pytest.mark.slow
async def test_lease_decides_between_concurrent_resumes(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_and_kill_run(harness)
    first_service = make_service(harness, tmp_path / "one", "bob@desk/7")
    second_service = make_service(harness, tmp_path / "two", "eve@other/8")
    first, second = await observe_run(harness, first_service, 41.0), await observe_run(harness, second_service, 41.0)
    await harness.run_until_complete(
        asyncio.gather(first_service.resume(first, engine.run.id), second_service.resume(second, engine.run.id))
    )
    assert first_service.task is not None and second_service.task is not None
    runs = await harness.run_until_complete(asyncio.gather(first_service.task, second_service.task))
    assert sorted(run.status for run in runs) == [RunStatus.DONE, RunStatus.FAILED], [run.message for run in runs]
    loser = next(run for run in runs if run.status is RunStatus.FAILED)
    assert loser.reason_code == "taken-over"
    assert loser.cordoned == () and "kubectl uncordon" not in loser.message, "the winner's cordons must not be undone"
    evicted_uids = [key.uid for key in harness.world.evicted]
    assert len(evicted_uids) == len(set(evicted_uids))


def overwrite_lease_state(harness: Harness, text: str) -> None:
    lease = harness.world.leases[NAMESPACE]
    harness.world.leases[NAMESPACE] = replace(lease, annotations={**lease.annotations, STATE_ANNOTATION: text})


async def test_corrupted_lease_state_is_recovered_from_local_journal(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    overwrite_lease_state(harness, '{"v":1,"run":')
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    assert unfinished.blocking_reason == "" and unfinished.free
    assert [n.name for n in unfinished.nodes] == ["node-2", "node-3"]
    await harness.run_until_complete(service.resume(unfinished))
    await assert_run_completes(harness, service)


async def test_corrupted_lease_state_without_journal_can_only_be_abandoned(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_and_kill_run(harness)
    overwrite_lease_state(harness, "nonsense")
    service = make_remote_service(harness)
    unfinished = await observe_run(harness, service, 41.0)
    assert "is corrupted" in unfinished.blocking_reason and unfinished.cordoned == ("node-2",), (
        "the cordon is found from the node's annotation"
    )
    assert "kubectl uncordon node-2" in unfinished.manual_commands
    with pytest.raises(RunStartError, match="is corrupted"):
        await harness.run_until_complete(service.resume(unfinished, engine.run.id))
    await harness.run_until_complete(service.abandon(unfinished, engine.run.id))
    assert service.task is not None
    run = await harness.run_until_complete(service.task)
    assert run.status is RunStatus.ABORTED and run.outcome.cordoned == ("node-2",)
    assert harness.world.nodes["node-2"].unschedulable, "abandoning must not uncordon"
    record = decode_record(harness.world.leases[NAMESPACE].annotations[STATE_ANNOTATION])
    assert (record.run_id, record.status) == (engine.run.id, RunStatus.ABORTED)


async def test_state_of_newer_version_is_left_untouched(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    record = json.loads(harness.world.leases[NAMESPACE].annotations[STATE_ANNOTATION])
    overwrite_lease_state(harness, json.dumps({**record, "v": record["v"] + 1}))
    before = harness.world.leases[NAMESPACE]
    for service in (make_service(harness, tmp_path), make_remote_service(harness)):
        unfinished = await observe_run(harness, service, 41.0)
        assert "newer zktui" in unfinished.blocking_reason
        assert "kubectl uncordon node-2" in unfinished.manual_commands
        for action in (service.resume, service.abandon):
            with pytest.raises(RunStartError, match="newer zktui"):
                await harness.run_until_complete(action(unfinished, unfinished.confirmation))
    assert harness.world.leases[NAMESPACE] == before


async def test_run_with_deleted_lease_is_resumed_from_local_journal(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    harness.world.leases.clear()
    assert await harness.run_until_complete(make_remote_service(harness).list_unfinished()) == ()
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    assert (unfinished.holder, unfinished.free, unfinished.confirmation) == ("", True, "")
    assert "delete lease" not in " ".join(unfinished.manual_commands)
    await harness.run_until_complete(service.resume(unfinished))
    await assert_run_completes(harness, service)


async def test_abandoned_run_is_listed_until_its_cordon_is_undone(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness, NodeStep.HOLD, MANUAL_HOLD_OPTIONS)
    calls = list(harness.cluster.calls)
    service = make_service(harness, tmp_path)
    await harness.run_until_complete(service.abandon(await get_unfinished_run(harness, service)))
    assert service.task is not None
    run = await harness.run_until_complete(service.task)
    assert run.status is RunStatus.ABORTED and run.cordoned == ("node-2",)
    assert harness.cluster.calls == [*calls, "annotate node-2"], "only the Lease and the protection may change"
    unfinished = await get_unfinished_run(harness, service)
    assert (unfinished.status, unfinished.cordoned) == (RunStatus.ABORTED, ("node-2",))
    assert (unfinished.free, unfinished.confirmation) == (True, "")
    node = harness.world.nodes["node-2"]
    node.unschedulable, node.version = False, node.version + 1
    assert await harness.run_until_complete(service.list_unfinished()) == (), "a manual uncordon ends the run"


async def test_abandon_reports_member_still_in_stabilization_period(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness, NodeStep.DRAINED)
    await harness.run_until_complete(harness.clock.sleep(60.0))
    service = make_service(harness, tmp_path)
    await harness.run_until_complete(service.abandon(await get_unfinished_run(harness, service)))
    assert service.task is not None
    run = await harness.run_until_complete(service.task)
    member = next(p for p in run.nodes[0].pods if p.member)
    assert f"{member.key.name} (stabilizing: 0s of 2s)" in run.message, run.message


@pytest.mark.slow
async def test_failed_run_resumes_once_cause_is_fixed(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)

    def deny_eviction(pod: PodKey) -> Reply[EvictionReceipt] | None:
        return Rejection(403, "Forbidden", 'cannot create resource "pods/eviction"', harness.clock.now())

    harness.cluster.on_evict = deny_eviction
    await start_run(harness)
    assert harness.service.task is not None
    run = await harness.run_until_complete(harness.service.task)
    assert run.status is RunStatus.FAILED
    unfinished = await get_unfinished_run(harness, harness.service)
    assert (unfinished.status, unfinished.nodes[0].step, unfinished.free) == (RunStatus.FAILED, NodeStep.STOPPED, True)
    assert run.reason_code == "forbidden" and "pods/eviction" in unfinished.message
    assert unfinished.next_step.startswith("Continue draining node-2")
    harness.cluster.on_evict = lambda _: None
    await harness.run_until_complete(harness.service.resume(unfinished))
    await assert_run_completes(harness, harness.service)


async def test_missing_permission_is_reported_before_lease_is_acquired(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    before = harness.world.leases[NAMESPACE]
    harness.cluster.denied = frozenset({"patch nodes"})
    service = make_service(harness, tmp_path)
    with pytest.raises(RunStartError, match="patch nodes"):
        await harness.run_until_complete(service.resume(await get_unfinished_run(harness, service)))
    assert harness.world.leases[NAMESPACE] == before


@pytest.mark.slow
async def test_resume_is_rejected_when_ensemble_was_deleted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    monkeypatch.setattr(harness.world, "get_statefulset", lambda: StatefulSet(NAMESPACE, "other", "another-uid"))
    with pytest.raises(RunStartError, match="was deleted or recreated"):
        await harness.run_until_complete(service.resume(unfinished))
    monkeypatch.undo()
    await harness.run_until_complete(service.resume(unfinished))
    await assert_run_completes(harness, service)


async def test_resume_points_to_config_when_ensemble_is_not_recognized(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    server = Container("main", "registry.corp/coordination:7")
    unrecognized = replace(harness.world.get_statefulset(), template=PodSpec((server,)))
    monkeypatch.setattr(harness.world, "get_statefulset", lambda: unrecognized)
    with pytest.raises(RunStartError, match="not recognized") as exc_info:
        await harness.run_until_complete(service.resume(unfinished))
    assert "config.toml" in exc_info.value.hint


async def test_unfinished_run_blocks_new_run(tmp_path: Path) -> None:
    """A new review has a stop finding, and a plan that was reviewed earlier fails when it starts."""
    harness = make_resume_harness(tmp_path)
    service = make_remote_service(harness)
    earlier_plan = await harness.run_until_complete(service.review(("node-4",), QUICK_OPTIONS))
    assert earlier_plan.can_start
    engine = await start_and_kill_run(harness)
    later_plan = await harness.run_until_complete(service.review(("node-4",), QUICK_OPTIONS))
    assert [(s.code, s.remedy) for s in later_plan.stops] == [("unfinished", "zktui where")]
    assert engine.run.id in later_plan.stops[0].text
    service.start(earlier_plan)
    assert service.task is not None
    run = await harness.run_until_complete(service.task)
    assert run.status is RunStatus.FAILED
    assert run.reason_code == "unfinished-run" and engine.run.id in run.message and "ann@laptop/1" in run.message
    assert "kubectl" not in run.message, "there is nothing to undo"
    unfinished = await get_unfinished_run(harness, make_service(harness, tmp_path))
    assert unfinished.run_id == engine.run.id, "the unfinished run's record must be preserved"


@pytest.mark.slow
async def test_lease_without_state_is_acquired_after_expiry(tmp_path: Path) -> None:
    """Such a Lease belongs to an older zktui or to another program, so there is nothing to resume."""
    harness = make_resume_harness(tmp_path)
    lease = Lease(NAMESPACE, "zktui-maintenance", holder="old@host", duration=30, renewed_at=harness.clock.timestamp())
    harness.world.put_lease(lease, create=True)
    assert await harness.run_until_complete(harness.service.list_unfinished()) == ()
    await start_run(harness)
    await assert_run_completes(harness, harness.service)


@pytest.mark.slow
async def test_detached_run_is_unfinished_and_free(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    engine = await start_run(harness, MANUAL_HOLD_OPTIONS)
    await harness.clock.advance_until(lambda: engine.run.nodes[0].step is NodeStep.HOLD)
    assert harness.service.task is not None
    harness.service.task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await harness.run_until_complete(harness.service.task)
    await asyncio.sleep(0)
    unfinished = await get_unfinished_run(harness, harness.service)
    assert unfinished.free and unfinished.confirmation == ""
    await harness.run_until_complete(harness.service.resume(unfinished, changes=OptionChanges(NO_HOLD)))
    await assert_run_completes(harness, harness.service)


async def test_read_only_mode_lists_run_but_cannot_resume_or_abandon(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path, read_only=True)
    unfinished = await get_unfinished_run(harness, service)
    for action in (service.resume, service.abandon):
        with pytest.raises(ReadOnlyError):
            await harness.run_until_complete(action(unfinished))


async def test_resume_is_rejected_while_run_is_in_progress(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    await harness.run_until_complete(service.resume(unfinished))
    with pytest.raises(RunInProgressError):
        await harness.run_until_complete(service.resume(unfinished))
    await assert_run_completes(harness, service)


async def test_deleted_node_needs_no_uncordon(tmp_path: Path) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness, NodeStep.HOLD, MANUAL_HOLD_OPTIONS)
    harness.world.delete_node("node-2", replaced=False)
    service = make_service(harness, tmp_path)
    unfinished = await get_unfinished_run(harness, service)
    assert unfinished.cordoned == ()
    await harness.run_until_complete(service.resume(unfinished, changes=OptionChanges(NO_HOLD)))
    await assert_run_completes(harness, service)


async def test_journal_lock_shows_whether_writer_is_alive(tmp_path: Path) -> None:
    path = tmp_path / "runs" / "r.jsonl"
    journal = FileJournal(path)
    assert has_live_writer(path)
    journal.close()
    assert not has_live_writer(path)
    assert has_live_writer(tmp_path / "nowhere"), "an unreadable journal counts as locked"


async def test_run_in_other_namespace_is_found_by_its_journal(tmp_path: Path) -> None:
    """`zktui where` must find the run whichever namespace the context has."""
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    view = harness.build_view()
    service = make_service(harness, tmp_path)
    service._view = lambda: replace(view, ensembles=())  # pyright: ignore[reportPrivateUsage]  # no ensemble is visible
    assert (await get_unfinished_run(harness, service)).cordoned == ("node-2",)
    other = make_remote_service(harness)
    other._view = lambda: replace(view, ensembles=())  # pyright: ignore[reportPrivateUsage]
    assert await harness.run_until_complete(other.list_unfinished()) == ()


async def test_list_unfinished_tolerates_failed_reads(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_resume_harness(tmp_path)
    await start_and_kill_run(harness)
    service = make_service(harness, tmp_path)

    async def deny_get_lease(namespace: str, name: str) -> Reply[Lease]:
        return Rejection(403, "Forbidden", "leases is forbidden", harness.clock.now())

    monkeypatch.setattr(harness.cluster, "get_lease", deny_get_lease)
    assert await harness.run_until_complete(service.list_unfinished()) == ()
    monkeypatch.undo()

    async def deny_list_nodes() -> Reply[tuple[object, ...]]:
        return Rejection(403, "Forbidden", "nodes is forbidden", harness.clock.now())

    monkeypatch.setattr(harness.cluster, "list_nodes", deny_list_nodes)
    assert (await get_unfinished_run(harness, service)).cordoned == ("node-2",), (
        "the record is used when nodes are unreadable"
    )
    (path,) = list_run_journals(tmp_path, (await get_unfinished_run(harness, service)).run_id)
    path.write_bytes(b"\xff\xfe not a journal\n")
    assert (await get_unfinished_run(harness, service)).cordoned == ("node-2",), "the Lease suffices"


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("applied", [True, False])
async def test_lost_lease_replies_lose_no_state(tmp_path: Path, applied: bool) -> None:
    """After a state write without a reply, the Lease is read back before anything else is sent."""
    harness = make_resume_harness(tmp_path)
    original_update, count = harness.cluster.update_lease, [0]

    async def update_lease_lossily(lease: Lease) -> Reply[Lease]:
        count[0] += 1
        if count[0] % 3:
            return await original_update(lease)
        if applied:
            await original_update(lease)
        return await lose_reply()

    async def lose_reply() -> Reply[Lease]:
        await harness.clock.sleep(0.5)
        return NoResponse("connection reset", harness.clock.now())

    harness.cluster.update_lease = update_lease_lossily
    engine = await start_run(harness)
    intents: list[tuple[str, str] | None] = []

    def record_intent(pod: PodKey) -> Reply[EvictionReceipt] | None:
        record = decode_record(harness.world.leases[NAMESPACE].annotations[STATE_ANNOTATION])
        intents.append(record.intent)
        assert record.intent == ("evict", pod.uid) if pod.name.startswith("zk-") else pod.uid in record.evicted
        return None

    harness.cluster.on_evict = record_intent
    assert harness.service.task is not None
    run = await harness.run_until_complete(harness.service.task)
    assert run.status is RunStatus.DONE, run.message
    assert len(intents) == 4 and count[0] > 9
    assert harness.world.leases[NAMESPACE].annotations[RUN_ANNOTATION] == engine.run.id


@pytest.mark.slow
async def test_run_killed_among_other_pods_is_resumed_from_the_journal(tmp_path: Path) -> None:
    """The journal's last state is older than the evictions of these pods."""
    harness = make_resume_harness(tmp_path)
    pods = [harness.world.add_web_pod("web", "node-2") for _ in range(40)]
    await start_and_kill_run(harness, pod=sorted(pod.name for pod in pods)[20])
    assert 16 <= len(harness.world.evicted) < 40
    harness.world.leases.clear()
    service = make_service(harness, tmp_path)
    await harness.run_until_complete(service.resume(await get_unfinished_run(harness, service)))
    await assert_run_completes(harness, service)
    assert {pod.uid for pod in pods} <= {key.uid for key in harness.world.evicted}
