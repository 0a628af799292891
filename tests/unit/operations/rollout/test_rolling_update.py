"""Tests for a rolling update that releases one member at a time, in virtual time."""

import itertools
import re

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import (
    TEMPLATE_PATCH,
    get_problem_codes,
    plan_update,
    run_rollout,
)
from tests.unit.operations.rollout.simulator import NEW_REVISION, RolloutSimulator, _FakeKubeClient
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.operations.rollout.member_order import plan_order
from zktui.operations.rollout.partition import build_hold_patch, build_release_patch
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.rolling_update import RollingUpdate
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import READ_ATTEMPTS, read_snapshot, read_stable_snapshot
from zktui.operations.rollout.update_plan import UpdateAction, UpdateRequest
from zktui.operations.summary import (
    ProgressKind,
)
from zktui.safety.model.finding import UPDATING_CODE
from zktui.safety.model.gate import GateName


async def test_partition_releases_members_one_by_one_from_highest_ordinal() -> None:
    sim = RolloutSimulator()
    result, events = await run_rollout(sim)
    assert (result.status, result.replaced, result.outdated) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"), ())
    assert sim.partitions == [3, 2, 1, 0, 0]
    assert sim.recreated == ["zk-2", "zk-1", "zk-0"]
    assert HELD_ANNOTATION not in sim.annotations
    assert all(patch["metadata"]["uid"] == "sts-zk" for patch in sim.patches), "every patch must carry the UID"
    output = "\n".join(event.text for event in events)
    assert "zk-2, zk-1, zk-0" in output
    assert "2/3" in output


async def test_healthy_rollout_shows_only_restarts_rejoins_and_elections():
    _, events = await run_rollout(RolloutSimulator())
    steps = [" ".join(re.findall(r"[\w-]+", event.text)[:2]) for event in events if event.kind is ProgressKind.STEP]
    expected = [step for number in (2, 1, 0) for step in (f"Restarting zk-{number}", f"zk-{number} rejoined")]
    assert [step for step in steps if step != "Leader changed"] == expected


async def test_events_name_a_member_as_restarting_from_its_release_until_it_has_rejoined():
    _, events = await run_rollout(RolloutSimulator())
    phases = [member for member, _ in itertools.groupby(event.restarting for event in events)]
    assert phases == [None, ("default", "zk-2"), None, ("default", "zk-1"), None, ("default", "zk-0"), None]


async def test_template_change_and_hold_are_sent_in_one_patch() -> None:
    sim = RolloutSimulator()
    await run_rollout(sim)
    first = sim.patches[0]
    assert first["spec"]["template"] == TEMPLATE_PATCH["spec"]["template"]
    assert first["spec"]["updateStrategy"]["rollingUpdate"]["partition"] == 3
    assert first["metadata"]["annotations"] == {HELD_ANNOTATION: "0"}


async def test_next_member_waits_for_stabilization_period() -> None:
    sim = RolloutSimulator()
    released_at: dict[int | None, float] = {}
    sim.hooks.append(lambda s: released_at.setdefault(s.partition, s.time))
    await run_rollout(sim, dwell=20.0)
    assert released_at[1] - released_at[2] >= 20.0 + 7.0
    assert released_at[0] - released_at[1] >= 20.0 + 7.0


async def test_rollout_names_the_finalizer_that_holds_the_old_pod(monkeypatch) -> None:
    sim = RolloutSimulator()
    make_pods = sim.make_pods
    monkeypatch.setattr("tests.unit.operations.rollout.simulator.REPLACE_DELAY", float("inf"))
    sim.make_pods = lambda: tuple(replace(pod, finalizers=("example.com/backup",)) for pod in make_pods())
    result, events = await run_rollout(sim)
    assert "example.com/backup" in result.message
    assert any("example.com/backup" in event.text for event in events if event.kind is ProgressKind.WAIT)


async def test_rollout_blocks_when_member_does_not_rejoin() -> None:
    sim = RolloutSimulator(replacements_start=False)
    result, _ = await run_rollout(sim)
    assert (result.status, result.outdated) == (RolloutStatus.BLOCKED, ("zk-0", "zk-1"))
    assert result.cause is AbortCause.NOT_REJOINED and "zk-2" in result.message
    assert (sim.partition, sim.annotations[HELD_ANNOTATION]) == (2, "0")


@pytest.mark.slow
@pytest.mark.parametrize("request_name", ["list_statefulsets", "list_pods"])
async def test_failed_read_never_releases_partition_early(monkeypatch, request_name: str) -> None:
    """Fail each read in turn. A failed read lists no outdated pods, which must not count as a finished update."""
    send = getattr(_FakeKubeClient, request_name)
    for failing in itertools.count():
        calls = itertools.count()

        async def fail_once(self, *args, calls=calls, failing=failing, **kwargs):
            return (
                NoResponse("timed out", self.sim.time) if next(calls) == failing else await send(self, *args, **kwargs)
            )

        monkeypatch.setattr(_FakeKubeClient, request_name, fail_once)
        sim = RolloutSimulator()
        result, _ = await run_rollout(sim, dwell=2.0)
        assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0")), (
            f"read {failing} failed"
        )
        assert sim.partitions[-2:] == [0, 0]
        if next(calls) <= failing:
            break


async def test_no_member_is_released_without_quorum_of_others() -> None:
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True
    result, _ = await run_rollout(sim)
    assert (result.status, result.replaced, sim.recreated) == (RolloutStatus.BLOCKED, (), [])
    assert result.cause is AbortCause.TIMEOUT and GateName.QUORUM.label in result.message
    assert sim.partition == 3


async def test_timeout_names_the_closed_gate_even_after_a_slow_first_read(monkeypatch) -> None:
    async def read_slowly(counter):
        await counter._clock.sleep(600)

    monkeypatch.setattr("zktui.operations.rollout.rolling_update.SessionCounter.read_now", read_slowly)
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True
    result, _ = await run_rollout(sim)
    assert result.cause is AbortCause.TIMEOUT and GateName.QUORUM.label in result.message


async def test_rollout_continues_after_other_member_recovers() -> None:
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True

    def recover(s: RolloutSimulator) -> None:
        s.servers["zk-0"].broken = s.time < 1030

    sim.hooks.append(recover)
    result, _ = await run_rollout(sim)
    assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))


async def test_existing_partition_is_preserved() -> None:
    sim = RolloutSimulator(partition=2)
    result, _ = await run_rollout(sim)
    assert (result.status, result.replaced, result.outdated) == (RolloutStatus.DONE, ("zk-2",), ("zk-0", "zk-1"))
    assert (sim.partitions, sim.partition) == ([3, 2, 2], 2)


async def test_absent_partition_is_removed_again_after_rollout() -> None:
    """Even with a partition of 0, `kubectl rollout status` would keep reporting a partitioned rollout."""
    sim = RolloutSimulator(partition=None)
    result, _ = await run_rollout(sim)
    assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))
    assert sim.patches[0]["metadata"]["annotations"] == {HELD_ANNOTATION: "none"}
    assert (sim.partitions, sim.annotations) == ([3, 2, 1, 0, None], {})
    assert (sim.partition, sim.rolling_update_fields) == (None, {}), "server defaults must be removed too"


async def test_resumed_rollout_restores_absent_partition() -> None:
    sim = RolloutSimulator(partition=2, annotations={HELD_ANNOTATION: "none"}, update_revision=NEW_REVISION)
    sim.servers["zk-2"].revision = NEW_REVISION
    result, _ = await run_rollout(sim, None)
    assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-1", "zk-0"))
    assert sim.patches[0]["metadata"]["annotations"] == {HELD_ANNOTATION: "none"}
    assert (sim.partition, sim.annotations) == (None, {})


async def test_concurrent_change_to_rolling_update_fields_is_preserved() -> None:
    sim = RolloutSimulator(partition=None)
    sim.hooks.append(lambda s: s.rolling_update_fields.update(maxUnavailable=2) if s.partition == 1 else None)
    result, _ = await run_rollout(sim)
    assert (result.status, sim.rolling_update_fields, sim.partition, sim.annotations) == (
        RolloutStatus.DONE,
        {"maxUnavailable": 2},
        0,
        {},
    )


async def test_held_rollout_resumes_where_it_stopped() -> None:
    sim = RolloutSimulator(partition=2, annotations={HELD_ANNOTATION: "0"}, update_revision=NEW_REVISION)
    sim.servers["zk-2"].revision = NEW_REVISION
    result, _ = await run_rollout(sim, None)
    assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-1", "zk-0"))
    assert (sim.partition, sim.annotations) == (0, {})


async def test_on_delete_evicts_members_with_leader_last() -> None:
    sim = RolloutSimulator("OnDelete", leader="zk-2")
    result, events = await run_rollout(sim)
    assert (result.status, sim.evicted) == (RolloutStatus.DONE, ["zk-1", "zk-0", "zk-2"])
    assert all("updateStrategy" not in patch.get("spec", {}) for patch in sim.patches)
    assert any("zk-1, zk-0, zk-2" in event.text for event in events)


async def test_eviction_is_retried_while_pdb_rejects_it() -> None:
    rejection = Rejection(429, "TooManyRequests", "Cannot evict pod", 0.0, retry_after=3.0)
    sim = RolloutSimulator("OnDelete", leader="zk-0", eviction_rejections=[rejection, rejection])
    result, events = await run_rollout(sim)
    assert (result.status, sim.evicted) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])
    assert sum(rejection.message in event.text for event in events if event.kind is ProgressKind.STEP) == 2


async def test_forbidden_eviction_blocks_rollout() -> None:
    sim = RolloutSimulator("OnDelete", eviction_rejections=[Rejection(403, "Forbidden", "no evictions", 0.0)])
    result, _ = await run_rollout(sim)
    assert (result.status, result.forbidden, sim.evicted) == (RolloutStatus.BLOCKED, True, [])


async def test_stop_leaves_remaining_members_held() -> None:
    sim = RolloutSimulator()
    result, _ = await run_rollout(sim, should_stop=lambda: sim.partition == 1)
    assert (result.status, result.replaced, result.outdated) == (RolloutStatus.STOPPED, ("zk-2",), ("zk-0", "zk-1"))
    assert sim.annotations == {HELD_ANNOTATION: "0"}


@pytest.mark.slow
async def test_no_member_is_restarted_while_the_user_is_asked_whether_to_stop():
    sim = RolloutSimulator()
    answered_at = sim.time + 600  # ten times the timeout
    restarts_while_asking = set()

    def is_asking():
        is_open = bool(sim.recreated) and sim.time < answered_at
        if is_open:
            restarts_while_asking.update(sim.recreated)
        return is_open

    result, _ = await run_rollout(sim, should_wait=is_asking)

    assert restarts_while_asking == {"zk-2"}
    assert result.replaced == ("zk-2", "zk-1", "zk-0")


async def test_rollout_stops_when_someone_else_sets_partition() -> None:
    sim = RolloutSimulator()

    def set_foreign_partition(s: RolloutSimulator) -> None:
        if s.partition == 2:
            s.partition = 7

    sim.hooks.append(set_foreign_partition)
    result, _ = await run_rollout(sim)
    assert (result.status, sim.partition) == (RolloutStatus.STOPPED, 7)
    assert result.cause is AbortCause.PARTITION_CHANGED and "7" in result.message


@pytest.mark.parametrize("applied", [True, False])
async def test_lost_patch_reply_is_resolved_by_reading(applied: bool) -> None:
    sim = RolloutSimulator(patch_failures=[NoResponse("cut", 0.0)], applies_lost_patch=applied)
    result, _ = await run_rollout(sim)
    if applied:
        assert (result.status, len(result.replaced)) == (RolloutStatus.DONE, 3)
    else:
        assert (result.status, sim.patches) == (RolloutStatus.FAILED, [])
        assert result.cause is AbortCause.OUTCOME_UNKNOWN


async def test_lost_patch_on_already_held_statefulset_releases_no_member() -> None:
    """The partition and annotation are the same whether or not the patch was applied. Only the generation differs."""
    failures = [NoResponse("cut", 0.0)]
    sim = RolloutSimulator(
        partition=3,
        annotations={HELD_ANNOTATION: "0"},
        update_revision=NEW_REVISION,
        patch_failures=[*failures],
        applies_lost_patch=False,
    )
    result, _ = await run_rollout(sim)
    assert (result.status, sim.patches, sim.partition) == (RolloutStatus.FAILED, [], 3)
    assert result.cause is AbortCause.OUTCOME_UNKNOWN


@pytest.mark.parametrize("applied", [True, False])
async def test_lost_release_reply_is_resolved_by_annotation(applied: bool) -> None:
    sim = RolloutSimulator(partition=0)

    def lose_release_reply(s: RolloutSimulator) -> None:
        if s.recreated == ["zk-2", "zk-1", "zk-0"] and not s.patch_failures:
            s.patch_failures, s.applies_lost_patch = [NoResponse("cut", 0.0)], applied

    sim.hooks.append(lose_release_reply)
    result, _ = await run_rollout(sim)
    assert result.status is (RolloutStatus.DONE if applied else RolloutStatus.FAILED)
    assert (HELD_ANNOTATION in sim.annotations) is not applied


async def test_rejected_patch_changes_nothing() -> None:
    sim = RolloutSimulator(patch_failures=[Rejection(403, "Forbidden", "not allowed to patch", 0.0)])
    result, _ = await run_rollout(sim)
    assert (result.status, result.forbidden, sim.patches) == (RolloutStatus.FAILED, True, [])
    assert result.cause is AbortCause.PATCH_REJECTED and "not allowed to patch" in result.message


@pytest.mark.parametrize(("strategy", "elections"), [("RollingUpdate", 2), ("OnDelete", 1)])
async def test_elections_are_counted_and_leader_last_needs_fewer(strategy: str, elections: int) -> None:
    result, _ = await run_rollout(RolloutSimulator(strategy))
    assert (result.elections, result.min_serving) == (elections, 2)
    assert (result.min_serving, result.min_serving_uncertain) == (2, False)


@pytest.mark.parametrize(
    ("mode", "min_serving"),
    [
        (ServerMode.UNKNOWN, 2),
        (ServerMode.LOOKING, 0),
    ],
)
async def test_unqueried_members_are_not_reported_as_outage(monkeypatch, mode, min_serving) -> None:
    sim = RolloutSimulator()
    client_class = type(sim.make_clients().members)
    original_poll, overridden = client_class.poll, []

    async def poll(self, ensemble, pod, *args, **kwargs):
        if sim.recreated and len(overridden) < 6:
            overridden.append(pod)
            return MemberReport(pod.key, sim.time, mode)
        return await original_poll(self, ensemble, pod)

    monkeypatch.setattr(client_class, "poll", poll)
    result, _ = await run_rollout(sim)
    assert (result.status, result.min_serving) == (RolloutStatus.DONE, min_serving)
    assert not result.min_serving_uncertain


@pytest.mark.parametrize(("leader", "warns"), [("zk-0", False), ("zk-1", True)])
async def test_plan_order_puts_leader_last_only_under_on_delete(leader: str, warns: bool) -> None:
    sim = RolloutSimulator(leader=leader)
    snapshot = await read_snapshot(sim.make_ensemble(), sim.make_clients())
    names, reason = plan_order(snapshot, tuple(reversed(snapshot.members)), on_delete=False)
    assert names == ("zk-2", "zk-1", "zk-0")
    assert ("extra elections" in reason) is warns
    names, reason = plan_order(snapshot, tuple(reversed(snapshot.members)), on_delete=True)
    assert names[-1] == leader


# The Lease, and the gates right before the controller acts


async def test_lease_is_held_for_whole_rollout() -> None:
    sim = RolloutSimulator()
    holders: list[str] = []
    sim.hooks.append(lambda s: holders.append(s.lease.holder if s.lease is not None else ""))
    result, _ = await run_rollout(sim)
    assert result.status is RolloutStatus.DONE and sim.lease is not None
    assert {holder.partition(" 2")[0] for holder in holders} == {"ann@laptop/1 (rollout"}
    assert sim.lease.holder == ""
    assert sim.lease_version > 2, "the Lease must be renewed during the rollout"


async def test_lease_held_by_another_user_blocks_rollout() -> None:
    lease = Lease("default", "zktui-maintenance", "uid", "v0", "bob@desk/7 (drill 20260101-1)", 40)
    sim = RolloutSimulator(lease=lease, renewing_holder=lease.holder)
    result, _ = await run_rollout(sim)
    assert (result.status, result.forbidden, sim.patches) == (RolloutStatus.BLOCKED, False, [])
    assert result.cause is AbortCause.LEASE and "bob@desk/7" in result.message


async def test_lost_lease_blocks_rollout_and_keeps_members_held() -> None:
    sim = RolloutSimulator()

    def steal_lease(s: RolloutSimulator) -> None:
        if s.partition == 2 and s.lease is not None and "ann" in s.lease.holder:
            s.put_lease(replace(s.lease, holder="bob@desk/7 (20260101-1)"))

    sim.hooks.append(steal_lease)
    result, _ = await run_rollout(sim)
    assert (result.status, sim.partition, sim.annotations) == (RolloutStatus.BLOCKED, 2, {HELD_ANNOTATION: "0"})
    assert result.cause is AbortCause.LEASE and "bob@desk/7" in result.message
    assert sim.lease is not None and sim.lease.holder.startswith("bob")


async def find_problems(sim: RolloutSimulator, clients):
    service = RolloutService(clients, read_only=False)
    return (await service.plan_update(sim.make_ensemble(), UpdateRequest(UpdateAction.RESTART))).review.problems


async def test_stale_lease_is_waited_for_only_once() -> None:
    """The gate has already watched the Lease for its whole duration, so acquiring it does not restart the wait."""
    sim = RolloutSimulator()
    sim.put_lease(Lease("default", "zktui-maintenance", holder="bob@desk/7 (drill 20260101-2)", duration=40))
    clients, started_at = sim.make_clients(), sim.time
    assert not await find_problems(sim, clients)
    assert 40 <= sim.time - started_at < 50
    watched_until = sim.time
    patched_at: list[float] = []
    sim.hooks.append(lambda s: patched_at.append(s.time) if s.patches else None)
    result = await RollingUpdate(sim.make_ensemble(), clients, lambda _: None, timeout=60.0).run(TEMPLATE_PATCH)
    assert result.status is RolloutStatus.DONE
    assert patched_at[0] - watched_until < 10


async def test_stale_lease_is_watched_again_after_it_changes() -> None:
    sim = RolloutSimulator()
    stale_lease = Lease("default", "zktui-maintenance", holder="bob@desk/7 (drill 20260101-2)", duration=40)
    sim.put_lease(stale_lease)
    clients = sim.make_clients()
    assert not await find_problems(sim, clients)
    sim.put_lease(stale_lease)
    started_at = sim.time
    assert not await find_problems(sim, clients)
    assert sim.time - started_at >= 40


def test_hold_and_release_patches_include_statefulset_uid() -> None:
    """The API server then rejects the patch for a recreated StatefulSet, which would otherwise stay held forever."""
    document = RolloutSimulator().make_document()
    for patch in (build_hold_patch(document), build_release_patch(document)):
        assert isinstance(patch["metadata"], dict) and patch["metadata"]["uid"] == "sts-zk"


async def test_forbidden_lease_write_changes_nothing() -> None:
    sim = RolloutSimulator(lease_rejection=Rejection(403, "Forbidden", "eve can't create leases", 0.0))
    result, _ = await run_rollout(sim)
    assert (result.status, result.forbidden, sim.patches) == (RolloutStatus.BLOCKED, True, [])
    assert result.cause is AbortCause.LEASE and "leases" in result.message


async def test_next_member_is_not_released_until_previous_is_available() -> None:
    """Otherwise the controller would wait for availability, and then stop the next member on a stale gate result."""
    sim = RolloutSimulator(min_ready_seconds=30)
    released_at: dict[int | None, float] = {}
    sim.hooks.append(lambda s: released_at.setdefault(s.partition, s.time))
    deleted_at: dict[str, float] = {}

    def record_deletions(s: RolloutSimulator) -> None:
        for name, server in s.servers.items():
            if server.deleted_at is not None:
                deleted_at.setdefault(name, server.deleted_at)

    sim.hooks.append(record_deletions)
    result, _ = await run_rollout(sim, dwell=4.0)
    assert (result.status, result.replaced) == (RolloutStatus.DONE, ("zk-2", "zk-1", "zk-0"))
    assert deleted_at["zk-1"] - released_at[1] <= 1.0 and deleted_at["zk-0"] - released_at[0] <= 1.0


async def test_gates_are_rechecked_until_controller_acts() -> None:
    sim = RolloutSimulator(controller_running=False)
    release_ticks: list[float] = []

    def break_other_member(s: RolloutSimulator) -> None:
        if s.partition == 2:
            release_ticks.append(s.time)
        if len(release_ticks) == 5:
            s.servers["zk-0"].broken = True

    sim.hooks.append(break_other_member)
    result, events = await run_rollout(sim)
    assert (result.status, sim.recreated) == (RolloutStatus.BLOCKED, [])
    assert sim.partition == 3, "the partition must be restored"
    assert any(event.member == "zk-2" and GateName.QUORUM.label in event.text for event in events)


async def test_externally_restarted_member_also_needs_stabilization_period() -> None:
    """Someone else evicts zk-2 just as zk-1 rejoins, so zk-0 must also wait for zk-2 to stabilize."""
    sim = RolloutSimulator()
    rejoined_at: list[float] = []

    def evict_externally(s: RolloutSimulator) -> None:
        if (
            s.recreated == ["zk-2", "zk-1"]
            and s.is_serving("zk-1")
            and s.servers["zk-2"].deleted_at is None
            and not rejoined_at
        ):
            s.servers["zk-2"].deleted_at = s.time
        if s.recreated == ["zk-2", "zk-1", "zk-2"] and s.is_serving("zk-2"):
            rejoined_at.append(s.time)

    sim.hooks.append(evict_externally)
    released_at: dict[int | None, float] = {}
    sim.hooks.append(lambda s: released_at.setdefault(s.partition, s.time))
    result, _ = await run_rollout(sim, dwell=20.0)
    assert result.status is RolloutStatus.DONE
    assert released_at[0] - rejoined_at[0] >= 20.0


async def test_gates_are_rechecked_before_each_eviction_retry() -> None:
    rejection = Rejection(429, "TooManyRequests", "Cannot evict pod", 0.0, retry_after=3.0)
    sim = RolloutSimulator("OnDelete", leader="zk-0", eviction_rejections=[rejection])
    sim.hooks.append(lambda s: setattr(s.servers["zk-1"], "broken", True))
    result, _ = await run_rollout(sim)
    assert (result.status, sim.evicted) == (RolloutStatus.BLOCKED, ["zk-1"]), "zk-2's eviction must not be retried"


# The review


async def find_problem_codes(sim: RolloutSimulator, action: UpdateAction = UpdateAction.RESTART) -> list[str]:
    return get_problem_codes(await plan_update(sim, action))


async def test_healthy_ensemble_has_no_problems() -> None:
    assert await find_problem_codes(RolloutSimulator()) == []


async def test_non_serving_member_is_a_stop() -> None:
    sim = RolloutSimulator()
    sim.servers["zk-1"].broken = True
    assert await find_problem_codes(sim) == ["degraded"]


async def test_read_stable_snapshot_retries_unreachable_member() -> None:
    sim = RolloutSimulator()
    sim.servers["zk-1"].broken = True
    sim.hooks.append(lambda s: setattr(s.servers["zk-1"], "broken", False))
    assert (await read_stable_snapshot(sim.make_ensemble(), sim.make_clients())).quorum.serving == 3
    sim.hooks.clear()
    sim.servers["zk-1"].broken = True
    retries: list[float] = []
    sim.hooks.append(lambda s: retries.append(s.time))
    assert (await read_stable_snapshot(sim.make_ensemble(), sim.make_clients())).quorum.serving == 2
    assert len(retries) == READ_ATTEMPTS - 1


async def test_lost_quorum_is_a_stop() -> None:
    sim = RolloutSimulator()
    sim.servers["zk-1"].broken = sim.servers["zk-2"].broken = True
    assert "no-quorum" in await find_problem_codes(sim)


async def test_update_in_progress_stops_a_restart_but_not_a_resume() -> None:
    sim = RolloutSimulator(partition=3, update_revision=NEW_REVISION)
    assert await find_problem_codes(sim) == [UPDATING_CODE]
    assert await find_problem_codes(sim, UpdateAction.RESUME) == []


async def test_running_maintenance_is_a_stop() -> None:
    lease = Lease("default", "zktui-maintenance", "uid", holder="bob@desk/7 (20260101-1)", duration=40)
    assert await find_problem_codes(RolloutSimulator(lease=lease, renewing_holder=lease.holder)) == ["lease-held"]
    assert await find_problem_codes(RolloutSimulator(lease=lease)) == [], "an expired Lease blocks nothing"


async def test_member_replaced_during_renewed_hold_is_not_awaited_again() -> None:
    """The controller acted on the previous partition just before the hold was restored."""
    sim = RolloutSimulator(controller_running=False)
    partitions: list[int | None] = []

    def race(s: RolloutSimulator) -> None:
        if not partitions or partitions[-1] != s.partition:
            partitions.append(s.partition)
        if partitions == [2]:
            s.servers["zk-0"].broken = True
        elif partitions == [2, 3] and not s.controller_running:
            s.servers["zk-0"].broken = False
            s.servers["zk-2"].deleted_at = s.time
            s.controller_running = True

    sim.hooks.append(race)
    result, events = await run_rollout(sim)
    assert any(event.member == "zk-2" and GateName.QUORUM.label in event.text for event in events)
    assert (result.status, sim.recreated) == (RolloutStatus.DONE, ["zk-2", "zk-1", "zk-0"])


async def test_rollout_counts_expired_sessions_across_the_restart_of_the_leader() -> None:
    sim = RolloutSimulator(leader="zk-1")
    sim.expired["uid-1"] = 40
    due = {"zk-2": 3, "zk-0": 2}

    def expire_while_a_member_restarts(sim: RolloutSimulator) -> None:
        if sim.recreated and sim.recreated[-1] in due:
            uid = sim.servers[sim.leader].uid
            sim.expired[uid] = sim.expired.get(uid, 0) + due.pop(sim.recreated[-1])

    sim.hooks.append(expire_while_a_member_restarts)
    result, events = await run_rollout(sim)
    count = result.sessions
    assert result.status is RolloutStatus.DONE
    assert [(step.subject, step.count) for step in count.steps] == [("zk-2", 3), ("zk-0", 2)]
    assert (count.is_partial, count.is_pending, count.ephemerals_before, count.ephemerals_after) == (
        False,
        True,
        12,
        12,
    )
    assert {step.describe() for step in count.steps} <= {event.text for event in events}


@pytest.mark.parametrize("strategy", ["RollingUpdate", "OnDelete"])
async def test_no_member_is_stopped_while_the_lease_cannot_be_renewed(strategy) -> None:
    """The Lease still names the rollout, so only the failed renewal can hold the next member."""
    sim = RolloutSimulator(strategy=strategy)

    def reject_renewals(sim: RolloutSimulator) -> None:
        if sim.recreated:
            sim.lease_rejection = Rejection(500, "InternalError", "etcd is down", sim.time)

    sim.hooks.append(reject_renewals)
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.cause, len(sim.recreated)) == (AbortCause.LEASE, 1)
    assert [name for name, server in sim.servers.items() if server.deleted_at is not None] == []
