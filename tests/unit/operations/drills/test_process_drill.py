"""Tests for the drill that kills a member's server process."""

import asyncio
import json
import math
from pathlib import Path
from typing import Any
from unittest import mock
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.operations.drills.fakes import PS_OUTPUT, DrillHarness, run_process_drill
from zktui.core.discovery.merge_groups import combine_ensembles
from zktui.core.interfaces import ExecResult, Rejection, Success
from zktui.core.kube.objects import Lease, OwnerReference, StatefulSet
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills.documents import build_process_preview, build_process_result
from zktui.operations.drills.restart_watch import POLL_INTERVAL
from zktui.safety.journal.event import JournalKind
from zktui.safety.journal.file import FileJournal, JournalError
from zktui.safety.model.errors import ConfirmationMissingError, ReadOnlyError, RunStartError
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT


def describe_restart(harness: DrillHarness) -> str:
    (text,) = (event.text for event in harness.events if event.kind is JournalKind.RESTARTED)
    return text


async def review_drill(harness: DrillHarness, member: str) -> Any:
    return await harness.wait_for(harness.drills.review_process(harness.world.get_ensemble(), member))


def cordon_all_nodes(world: SimWorld) -> None:
    for name in world.nodes:
        world.kubectl_cordon(name)


def close_budget(world: SimWorld) -> None:
    budget = world.get_budget()
    closed = replace(budget, disruptions_allowed=0, desired_healthy=budget.expected_pods)
    world.get_budget = lambda: closed


async def test_killed_follower_restarts_and_rejoins(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    leader, member = harness.leader, harness.follower
    outcome = await run_process_drill(harness, member)
    assert outcome.succeeded
    assert (outcome.was_leader, outcome.elected, outcome.leader) == (False, None, leader)
    assert "143" in describe_restart(harness)
    assert outcome.stopped < outcome.restarted <= outcome.ready < outcome.rejoined
    assert 4.0 <= outcome.restarted < 6.5
    assert 8.0 <= outcome.rejoined < 11.5
    assert outcome.outage_seconds == 0
    assert (member, "kill", "1") in harness.executor.commands
    assert harness.event_kinds[0] == "drill"
    assert [k for k in harness.event_kinds if k not in ("gate", "drill")] == [
        "kill",
        "stopped",
        "restarted",
        "ready",
        "rejoined",
        "result",
    ]
    entries = [json.loads(line) for line in outcome.journal.read_text().splitlines()]
    assert [line["kind"] for line in entries] == harness.event_kinds
    assert entries[-1]["data"]["well"] is True
    assert outcome.journal.parent == tmp_path / "drills"
    # The Lease was acquired and has been released.
    assert harness.world.leases["default"].holder == ""


def make_mixed_ensemble(harness: DrillHarness) -> Ensemble:
    """Return an ensemble whose first owner group is a Deployment that names its container differently."""
    statefulset_group = harness.world.get_ensemble()
    placeholder = StatefulSet("default", "zoo4", "uid-4", selector=statefulset_group.statefulset.selector)
    deployment_group = Ensemble(placeholder, "server", controller=OwnerReference("Deployment", "zoo4", "uid-4"))
    return combine_ensembles((deployment_group, statefulset_group), "registry")


async def test_server_is_killed_and_watched_in_its_own_container(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    ensemble, member = make_mixed_ensemble(harness), harness.follower
    assert ensemble.container == "server"
    review = await harness.wait_for(harness.drills.review_process(ensemble, member))
    await harness.wait_for(harness.drills.run_process_drill(review, member, harness.events.append))
    assert harness.executor.containers == {"zk"}
    assert "143" in describe_restart(harness)


async def test_no_rollout_gate_passes_for_ensemble_with_several_controllers(tmp_path: Path) -> None:
    """The ensemble's name comes from the user or a chart, so it must not be taken for a deleted StatefulSet."""
    harness = DrillHarness(tmp_path)
    review = await harness.wait_for(harness.drills.review_process(make_mixed_ensemble(harness), harness.follower))
    gate = next(gate for gate in review.safety.gates if gate.name is GateName.NO_ROLLOUT)
    assert (gate.status, review.process is not None) == (GateStatus.OK, True), gate.evidence


async def test_killing_leader_triggers_election(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    member = harness.leader
    harness.executor.downtime = 30.0
    outcome = await run_process_drill(harness, member)
    assert outcome.succeeded
    assert outcome.was_leader
    assert outcome.leader not in ("", member)
    assert outcome.elected is not None
    assert 0 < outcome.outage_seconds < outcome.rejoined
    assert "elected" in harness.event_kinds


async def test_outage_includes_time_before_first_poll(tmp_path: Path) -> None:
    """The command that kills the leader may return late, and a new leader may be elected by the second poll."""
    harness = DrillHarness(tmp_path)
    member = harness.leader
    harness.executor.downtime = 30.0
    harness.executor.kill_delay = 1.0
    outcome = await run_process_drill(harness, member)
    assert outcome.stopped >= 1.0
    # The outage lasts until the last poll before the one that found a new leader.
    assert outcome.elected - outcome.outage_seconds <= POLL_INTERVAL + POLL_TIMEOUT + 0.1


async def test_outage_of_the_api_server_is_no_quorum_loss(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    member = harness.follower
    review = await review_drill(harness, member)
    drill = asyncio.ensure_future(harness.drills.run_process_drill(review, member, harness.events.append))
    await harness.clock.advance_until(lambda: JournalKind.STOPPED in harness.event_kinds)
    harness.cluster.unavailable_until = harness.clock.now() + 25
    outcome = await harness.wait_for(drill)

    assert outcome.succeeded
    assert outcome.outage_seconds == 0
    assert outcome.unknown_seconds == pytest.approx(25, abs=1)
    assert build_process_result(outcome).text.endswith("Quorum was unknown for 25s.")


async def test_kill_is_journaled_before_it_is_sent(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    last_kinds: list[str] = []

    def record_last_entry() -> None:
        (journal,) = (tmp_path / "drills").glob("*-process.jsonl")
        last_kinds.append(json.loads(journal.read_text().splitlines()[-1])["kind"])

    harness.executor.on_kill = record_last_entry
    await run_process_drill(harness, harness.follower)
    assert last_kinds == ["kill"]


async def test_member_needed_for_quorum_is_not_killed(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    crashed = next(p for p in harness.world.list_members() if p.uid != harness.world.leader)
    harness.world.crash(crashed, math.inf)
    harness.world.advance(harness.clock.now())
    review = await review_drill(harness, harness.leader)
    quorum = next(g for g in review.safety.gates if g.name is GateName.QUORUM)
    assert quorum.status is not GateStatus.OK
    with pytest.raises(RunStartError):
        await harness.wait_for(harness.drills.run_process_drill(review, harness.leader, harness.events.append))
    assert not [c for c in harness.executor.commands if "kill" in c]
    # Killing a member that is not serving cannot break quorum, whatever the state of the others.
    crashed_review = await review_drill(harness, crashed.name)
    assert next(g for g in crashed_review.safety.gates if g.name is GateName.QUORUM).status is GateStatus.OK


async def test_gates_are_rechecked_right_before_kill(tmp_path: Path) -> None:
    """The gates pass in the review, and another member goes down while the user types the confirmation."""
    harness = DrillHarness(tmp_path)
    member = harness.leader
    review = await review_drill(harness, member)
    assert review.safety.is_clear
    other = next(p for p in harness.world.list_members() if p.name != member)
    harness.world.crash(other, math.inf)
    harness.world.advance(harness.clock.now())
    with pytest.raises(RunStartError, match="quorum"):
        await harness.wait_for(harness.drills.run_process_drill(review, member, harness.events.append))
    assert not [c for c in harness.executor.commands if "kill" in c]
    assert harness.event_kinds[-1] == "refused"
    assert harness.world.leases["default"].holder == ""


async def test_drill_waits_for_rejoining_member(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    member = harness.leader
    review = await review_drill(harness, member)
    other = next(p for p in harness.world.list_members() if p.name != member)
    harness.world.crash(other, 3.0)
    harness.world.advance(harness.clock.now())
    serving_at_kill: list[bool] = []
    harness.executor.on_kill = lambda: serving_at_kill.append(harness.world.get_report(other).has_serving_role)
    outcome = await harness.wait_for(harness.drills.run_process_drill(review, member, harness.events.append))
    assert outcome.succeeded
    assert serving_at_kill == [True]


@pytest.mark.parametrize(
    ("ps_output", "reason"),
    [("", "found 0"), (PS_OUTPUT + PS_OUTPUT.splitlines()[1].replace(" 1 ", " 9 ", 1), "found 2")],
)
async def test_drill_requires_exactly_one_server_process(tmp_path: Path, ps_output: str, reason: str) -> None:
    harness = DrillHarness(tmp_path)
    harness.executor.ps_output = ps_output
    review = await review_drill(harness, harness.follower)
    assert reason in review.safety.blockers[0].text
    with pytest.raises(RunStartError, match=reason):
        await harness.wait_for(harness.drills.run_process_drill(review, review.confirmation, harness.events.append))


@pytest.mark.parametrize(
    "reply",
    [
        Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0),
        Success(ExecResult("", "kill: no such process", 1), 0.0),
    ],
)
async def test_failed_kill_raises_and_releases_lease(tmp_path: Path, reply: Any) -> None:
    harness = DrillHarness(tmp_path)
    harness.executor.on_kill = lambda: reply
    with pytest.raises(RunStartError, match=r"forbidden|no such process"):
        await run_process_drill(harness, harness.follower)
    assert harness.world.leases["default"].holder == ""


@pytest.mark.slow
async def test_drill_fails_when_member_does_not_restart(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.executor.downtime = math.inf
    outcome = await run_process_drill(harness, harness.follower)
    assert not outcome.succeeded
    assert outcome.error and outcome.stopped is not None and outcome.restarted is None
    assert outcome.rejoined is None
    assert harness.events[-1].data["well"] is False


async def test_lease_held_by_another_user_blocks_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.cluster.renewing_holder = "bob@desk/7 (20260101-1)"
    lease = Lease(
        "default", LEASE_NAME, "lease-1", "v1", harness.cluster.renewing_holder, 40, 0.0, harness.world.timestamp
    )
    harness.world.leases["default"] = lease
    review = await review_drill(harness, harness.follower)
    (blocker,) = review.safety.blockers
    assert blocker.code == "lease-held" and "bob@desk/7" in blocker.text
    # The drill is also rejected if the Lease is acquired after the review.
    harness.world.leases.clear()
    review = await review_drill(harness, harness.follower)
    harness.world.leases["default"] = replace(lease, annotations={RUN_ANNOTATION: ""})
    with pytest.raises(RunStartError, match="bob@desk"):
        await harness.wait_for(harness.drills.run_process_drill(review, review.confirmation, harness.events.append))
    assert not [c for c in harness.executor.commands if "kill" in c]


async def test_stale_lease_is_acquired_after_it_expires(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    review = await review_drill(harness, harness.follower)
    stale_lease = Lease(
        "default", LEASE_NAME, "lease-1", "v1", "bob@desk/7 (drill 20260101-1)", 40, 0.0, harness.world.timestamp
    )
    harness.world.leases["default"] = stale_lease
    started_at = harness.clock.now()
    outcome = await harness.wait_for(
        harness.drills.run_process_drill(review, review.confirmation, harness.events.append)
    )
    assert outcome.succeeded
    kill_event = next(e for e in harness.events if e.kind == "kill")
    assert kill_event.timestamp - harness.world.timestamp < 0
    assert harness.clock.now() - started_at > 40


async def test_stale_lease_with_future_renew_time_does_not_block_review(tmp_path: Path) -> None:
    """A dead holder stays on the Lease. Expiry is detected by watching for renewals, not by comparing clocks."""
    harness = DrillHarness(tmp_path)
    stale_lease = Lease(
        "default", LEASE_NAME, "l", "v1", "bob@desk/7 (rollout 20260101-1)", 40, 0.0, harness.world.timestamp + 900
    )
    harness.world.leases["default"] = stale_lease
    assert (await review_drill(harness, harness.follower)).safety.is_clear
    assert harness.clock.now() > 40


async def test_drill_keeps_monitoring_when_lease_is_lost_after_kill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)

    def steal_lease() -> None:
        stolen = replace(harness.world.leases["default"], holder="bob@desk/7 (20260101-1)")
        harness.world.put_lease(stolen, create=False)

    harness.executor.on_kill = steal_lease
    outcome = await run_process_drill(harness, harness.follower)
    assert outcome.succeeded
    assert any("bob@desk/7" in event.text for event in harness.events)
    assert harness.world.leases["default"].holder == "bob@desk/7 (20260101-1)", (
        "another holder's Lease must not be released"
    )


async def test_drill_rejects_wrong_confirmation_and_read_only_mode(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    review = await review_drill(harness, harness.follower)
    with pytest.raises(ConfirmationMissingError):
        await harness.drills.run_process_drill(review, "zk", harness.events.append)
    read_only_harness = DrillHarness(tmp_path, read_only=True)
    with pytest.raises(ReadOnlyError):
        await read_only_harness.drills.run_process_drill(review, review.confirmation, harness.events.append)
    assert harness.events == []
    assert not (tmp_path / "drills").exists()


async def test_unknown_member_blocks_drill(tmp_path: Path) -> None:
    review = await review_drill(DrillHarness(tmp_path), "zk-9")
    assert review.pod is None
    assert "zk-9" in review.safety.blockers[0].text


async def test_drill_can_start_while_a_gate_only_waits(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    review = await review_drill(harness, harness.follower)
    waiting = Gate(GateName.SETTLED, GateStatus.WAITING, "zk-0 is not in sync", 0.0)
    assert build_process_preview(replace(review, safety=Review(waiting_gates=(waiting,)))).can_start


@pytest.mark.parametrize(
    ("change", "code"), [(cordon_all_nodes, "no-return:default/zk-0"), (close_budget, "budget-closed")]
)
async def test_what_only_concerns_a_new_pod_does_not_hold_back_the_drill(tmp_path, change, code) -> None:
    harness = DrillHarness(tmp_path)
    change(harness.world)

    reviewer = StopReviewer(harness.clients, harness.world.get_ensemble(), read_only=False)
    await harness.wait_for(reviewer.read())
    eviction = await harness.wait_for(reviewer.review(StopRequest(Way.EVICTION), [reviewer.monitor.find_pod("zk-0")]))
    assert code in [problem.code for problem in eviction.problems]

    assert (await run_process_drill(harness, "zk-0")).succeeded


async def test_full_disk_after_the_kill_does_not_end_the_watch(tmp_path, monkeypatch):
    harness = DrillHarness(tmp_path)
    fail = mock.Mock(side_effect=JournalError("No space left on device"))
    harness.executor.on_kill = lambda: monkeypatch.setattr(FileJournal, "append", fail)
    await run_process_drill(harness, harness.follower)
    assert fail.called
    assert "143" in describe_restart(harness)


async def test_member_that_is_down_has_no_process_to_kill(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = DrillHarness(tmp_path)
    find_pod = MemberMonitor.find_pod
    monkeypatch.setattr(MemberMonitor, "find_pod", lambda *args: replace(find_pod(*args), reason="CrashLoopBackOff"))
    harness.executor.run = AsyncMock(return_value=Rejection(500, "InternalError", "container not found", 0.0))
    review = await review_drill(harness, harness.follower)
    assert f"{harness.follower} is down (CrashLoopBackOff), so it has no process" in review.safety.blockers[-1].text
