from __future__ import annotations

import json
import math
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.drills.fakes import PS, DrillBench
from zktui.core.discovery.membership import combine_ensembles
from zktui.core.interfaces import ExecResult, Rejection, Success
from zktui.core.kube.objects import Lease, OwnerReference, StatefulSet
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import ConfirmationMissingError, ReadOnlyError, RunStartError
from zktui.maintenance.model.run import LEASE_NAME, RUN_ANNOTATION, GateName, GateStatus
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT
from zktui.operations.drills.restart_watch import POLL_INTERVAL


async def drilled(bench: DrillBench, member: str) -> Any:
    reviewed = await bench.finish(bench.drills.review_process(bench.world.ensemble(), member))
    return await bench.finish(bench.drills.run_process_drill(reviewed, member, bench.events.append))


async def reviewed(bench: DrillBench, member: str) -> Any:
    return await bench.finish(bench.drills.review_process(bench.world.ensemble(), member))


async def test_a_follower_is_ended_and_comes_back(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    leader, member = bench.leader, bench.follower
    outcome = await drilled(bench, member)
    assert outcome.succeeded
    assert (outcome.was_leader, outcome.elected, outcome.leader) == (False, None, leader)
    assert outcome.exit_reason == "Error, exit code 143 (SIGTERM)"
    assert outcome.stopped < outcome.restarted <= outcome.ready < outcome.rejoined
    assert 4.0 <= outcome.restarted < 6.5
    assert 8.0 <= outcome.rejoined < 11.5
    assert outcome.outage_seconds == 0
    assert (member, "kill", "1") in bench.executor.ran
    assert bench.kinds[0] == "drill"
    assert [k for k in bench.kinds if k not in ("gate", "drill")] == [
        "kill",
        "stopped",
        "restarted",
        "ready",
        "rejoined",
        "result",
    ]
    kept = [json.loads(line) for line in outcome.journal.read_text().splitlines()]
    assert [line["kind"] for line in kept] == bench.kinds
    assert kept[-1]["data"]["well"] is True
    assert outcome.journal.parent == tmp_path / "drills"
    # The lease was held, and is free again.
    assert bench.world.leases["default"].holder == ""


async def test_an_ensemble_of_several_owners_is_no_statefulset_that_is_gone(tmp_path: Path) -> None:
    """Its name is nobody's: the user gave it, or a chart."""
    bench = DrillBench(tmp_path)
    one = bench.world.ensemble()
    stand_in = StatefulSet("default", "zoo4", "uid-4", selector=one.statefulset.selector)
    deployed = Ensemble(stand_in, "server", controller=OwnerReference("Deployment", "zoo4", "uid-4"))
    found = await bench.finish(
        bench.drills.review_process(combine_ensembles((deployed, one), "registry"), bench.follower)
    )
    gate = next(gate for gate in found.gates if gate.name is GateName.RECOVERY)
    assert (gate.status, found.process is not None) == (GateStatus.OK, True), gate.evidence


async def test_the_leader_is_ended_and_another_is_elected(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    member = bench.leader
    bench.executor.away = 30.0
    outcome = await drilled(bench, member)
    assert outcome.succeeded
    assert outcome.was_leader
    assert outcome.leader not in ("", member)
    assert outcome.elected is not None
    assert 0 < outcome.outage_seconds < outcome.rejoined
    assert "elected" in bench.kinds


async def test_the_time_until_the_first_look_counts(tmp_path: Path) -> None:
    """The command that ends a leader may return late: by the second look another leads."""
    bench = DrillBench(tmp_path)
    member = bench.leader
    bench.executor.away = 30.0
    bench.executor.slow = 1.0
    outcome = await drilled(bench, member)
    assert outcome.stopped >= 1.0
    # Until the last look before the one that found another leader.
    assert outcome.elected - outcome.outage_seconds <= POLL_INTERVAL + POLL_TIMEOUT + 0.1


async def test_the_journal_says_so_before_anything_is_ended(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    seen: list[str] = []

    def killed() -> None:
        (journal,) = (tmp_path / "drills").glob("*-process.jsonl")
        seen.append(json.loads(journal.read_text().splitlines()[-1])["kind"])

    bench.executor.on_kill = killed
    await drilled(bench, bench.follower)
    assert seen == ["kill"]


async def test_a_member_whose_loss_would_take_quorum_is_left_alone(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    away = next(p for p in bench.world.members() if p.uid != bench.world.leader)
    bench.world.crash(away, math.inf)
    bench.world.advance(bench.clock.now())
    found = await reviewed(bench, bench.leader)
    quorum = next(g for g in found.gates if g.name is GateName.QUORUM)
    assert quorum.status is not GateStatus.OK
    with pytest.raises(RunStartError):
        await bench.finish(bench.drills.run_process_drill(found, bench.leader, bench.events.append))
    assert not [c for c in bench.executor.ran if "kill" in c]
    # A member that does not serve costs nothing, whoever else is there.
    broken = await reviewed(bench, away.name)
    assert next(g for g in broken.gates if g.name is GateName.QUORUM).status is GateStatus.OK


async def test_gates_are_asked_again_right_before(tmp_path: Path) -> None:
    """Open in the review; another member falls silent while the operator types."""
    bench = DrillBench(tmp_path)
    member = bench.leader
    found = await reviewed(bench, member)
    assert found.can_start
    assert not found.waiting_gates
    other = next(p for p in bench.world.members() if p.name != member)
    bench.world.crash(other, math.inf)
    bench.world.advance(bench.clock.now())
    with pytest.raises(RunStartError, match="quorum"):
        await bench.finish(bench.drills.run_process_drill(found, member, bench.events.append))
    assert not [c for c in bench.executor.ran if "kill" in c]
    assert bench.kinds[-1] == "refused"
    assert bench.world.leases["default"].holder == ""


async def test_a_member_that_is_on_its_way_is_waited_for(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    member = bench.leader
    found = await reviewed(bench, member)
    other = next(p for p in bench.world.members() if p.name != member)
    bench.world.crash(other, 20.0)
    bench.world.advance(bench.clock.now())
    outcome = await bench.finish(bench.drills.run_process_drill(found, member, bench.events.append))
    assert outcome.succeeded
    assert bench.kinds.index("wait") < bench.kinds.index("kill")


@pytest.mark.parametrize(
    ("listing", "why"), [("", "0 ZooKeeper servers"), (PS + PS.splitlines()[1].replace(" 1 ", " 9 ", 1), "2 ZooKeeper")]
)
async def test_without_one_server_to_end_nothing_is_ended(tmp_path: Path, listing: str, why: str) -> None:
    bench = DrillBench(tmp_path)
    bench.executor.listing = listing
    found = await reviewed(bench, bench.follower)
    assert not found.can_start
    assert why in found.blockers[0]
    with pytest.raises(RunStartError, match="ZooKeeper servers"):
        await bench.finish(bench.drills.run_process_drill(found, found.confirmation, bench.events.append))


@pytest.mark.parametrize(
    "reply",
    [
        Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0),
        Success(ExecResult("", "kill: no such process", 1), 0.0),
    ],
)
async def test_a_kill_that_does_not_work_is_told(tmp_path: Path, reply: Any) -> None:
    bench = DrillBench(tmp_path)
    bench.executor.on_kill = lambda: reply
    with pytest.raises(RunStartError, match="kill did not work"):
        await drilled(bench, bench.follower)
    assert bench.world.leases["default"].holder == ""


async def test_a_member_that_does_not_come_back(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    bench.executor.away = math.inf
    outcome = await drilled(bench, bench.follower)
    assert not outcome.succeeded
    assert outcome.error.endswith("did not start again within 300 s")
    assert outcome.rejoined is None
    assert bench.events[-1].data["well"] is False


async def test_another_that_holds_the_lease_comes_first(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    bench.cluster.alive = "bob@desk/7 (20260101-1)"
    held = Lease("default", LEASE_NAME, "lease-1", "v1", bench.cluster.alive, 40, 0.0, bench.world.wall)
    bench.world.leases["default"] = held
    found = await reviewed(bench, bench.follower)
    assert [g.name for g in found.blocked_gates] == [GateName.ALONE]
    assert "bob@desk/7" in found.blocked_gates[0].evidence
    # Taken meanwhile, it is refused all the same.
    bench.world.leases.clear()
    found = await reviewed(bench, bench.follower)
    bench.world.leases["default"] = replace(held, annotations={RUN_ANNOTATION: ""})
    with pytest.raises(RunStartError, match="bob@desk"):
        await bench.finish(bench.drills.run_process_drill(found, found.confirmation, bench.events.append))
    assert not [c for c in bench.executor.ran if "kill" in c]


async def test_the_lease_of_a_drill_that_died_is_taken_once_nobody_renews_it(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    found = await reviewed(bench, bench.follower)
    dead = Lease("default", LEASE_NAME, "lease-1", "v1", "bob@desk/7 (drill 20260101-1)", 40, 0.0, bench.world.wall)
    bench.world.leases["default"] = dead
    began = bench.clock.now()
    outcome = await bench.finish(bench.drills.run_process_drill(found, found.confirmation, bench.events.append))
    assert outcome.succeeded
    killed = next(e for e in bench.events if e.kind == "kill")
    assert killed.timestamp - bench.world.wall < 0
    assert bench.clock.now() - began > 40


async def test_whoever_was_killed_bars_no_later_drill(tmp_path: Path) -> None:
    """Its lease names it for ever; that nobody renews it is seen, whatever the clocks say."""
    bench = DrillBench(tmp_path)
    dead = Lease("default", LEASE_NAME, "l", "v1", "bob@desk/7 (rollout 20260101-1)", 40, 0.0, bench.world.wall + 900)
    bench.world.leases["default"] = dead
    assert (await reviewed(bench, bench.follower)).can_start
    assert bench.clock.now() > 40


async def test_a_lease_lost_after_the_end_of_its_server_leaves_nobody_unfollowed(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)

    def killed() -> None:
        theirs = replace(bench.world.leases["default"], holder="bob@desk/7 (20260101-1)")
        bench.world.put_lease(theirs, create=False)

    bench.executor.on_kill = killed
    outcome = await drilled(bench, bench.follower)
    assert outcome.succeeded
    assert any("was lost: bob@desk/7" in event.text for event in bench.events)
    assert bench.world.leases["default"].holder == "bob@desk/7 (20260101-1)", "what is theirs is not given up"


async def test_the_word_and_read_only(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    found = await reviewed(bench, bench.follower)
    with pytest.raises(ConfirmationMissingError):
        await bench.drills.run_process_drill(found, "zk", bench.events.append)
    looker = DrillBench(tmp_path, read_only=True)
    with pytest.raises(ReadOnlyError):
        await looker.drills.run_process_drill(found, found.confirmation, bench.events.append)
    assert bench.events == []
    assert not (tmp_path / "drills").exists()


async def test_no_such_member(tmp_path: Path) -> None:
    found = await reviewed(DrillBench(tmp_path), "zk-9")
    assert (found.can_start, found.blockers) == (False, ("zk has no pod zk-9",))
