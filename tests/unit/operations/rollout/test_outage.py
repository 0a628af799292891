"""An acknowledged lack of a quorum lets a rollout repair an outage, and never lets it seize an election."""

import pytest

from tests.unit.operations.rollout.helpers import acknowledge, make_service, plan_update
from tests.unit.operations.rollout.outage_simulator import OutageSimulator, _MemberClient
from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION
from zktui.core.interfaces import NoResponse
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction

pytestmark = pytest.mark.slow

STRATEGIES = ["RollingUpdate", "OnDelete"]
ELECTION = 4.0
LONG_ELECTION = 20.0
"""Longer than the stabilization period, after which an acknowledged outage counts as one."""


def make_held_rollout(strategy):
    """Return an ensemble without a PDB, so that only the gates protect its members."""
    held = {HELD_ANNOTATION: "0"}
    return OutageSimulator(strategy, partition=3, annotations=held, update_revision=NEW_REVISION, max_unavailable=None)


def make_fragile(strategy):
    """Return an ensemble whose quorum needs both outdated members, because the updated one is down."""
    sim = make_held_rollout(strategy)
    sim.break_members(["zk-2"], NEW_REVISION)
    return sim


def hold_election(sim, seconds=ELECTION):
    sim.electing_until = sim.time + seconds


async def plan_resume(sim, code="no-quorum"):
    return await plan_update(sim, UpdateAction.RESUME, acknowledge(code, "no-budget", dwell=0.0))


async def execute(sim, plan):
    return await make_service(sim).execute_update(plan, lambda _: None, timeout=25.0)


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("delay", [0, 1, 3], ids=["at the start", "after a poll", "at the closed gate"])
async def test_election_after_a_review_that_saw_a_quorum_stops_no_member(strategy, delay):
    sim = make_fragile(strategy)
    plan = await plan_resume(sim)
    starts_at = sim.time + delay
    sim.hooks.append(lambda _: sim.time == starts_at and hold_election(sim, LONG_ELECTION))
    if not delay:
        hold_election(sim, LONG_ELECTION)

    result = await execute(sim, plan)

    assert (result.cause, sim.stopped_running) == (AbortCause.TIMEOUT, [])
    assert result.min_serving == 0, "the rollout must have seen the election"


@pytest.mark.parametrize("strategy", STRATEGIES)
async def test_election_that_the_review_took_for_an_outage_stops_no_member(strategy):
    sim = make_fragile(strategy)
    hold_election(sim, 8.0)
    plan = await plan_resume(sim)
    assert "no-quorum" in [finding.code for finding in plan.review.findings]
    assert not sim.is_serving("zk-1")
    sim.hooks.append(lambda _: sim.time == sim.electing_until + 2 and hold_election(sim, LONG_ELECTION))

    result = await execute(sim, plan)

    assert (result.cause, sim.stopped_running) == (AbortCause.TIMEOUT, [])


@pytest.mark.parametrize("strategy", STRATEGIES)
async def test_election_of_a_quorum_that_cannot_be_proven_stops_no_member(monkeypatch, strategy):
    async def read_no_config(self, *_):
        return NoResponse("timed out", self.sim.time)

    monkeypatch.setattr(_MemberClient, "read_config", read_no_config)
    sim = make_fragile(strategy)
    plan = await plan_resume(sim, "quorum-unknown")
    assert "quorum-unknown" in [finding.code for finding in plan.review.findings]
    starts_at = sim.time + 18
    sim.hooks.append(lambda _: sim.time == starts_at and hold_election(sim))

    result = await execute(sim, plan)

    assert (result.cause, sim.stopped_running) == (AbortCause.TIMEOUT, [])


async def test_member_that_may_have_served_in_silence_is_not_stopped_in_an_election(monkeypatch):
    poll = _MemberClient.poll

    async def hide_roles(self, ensemble, pod, *args, **kwargs):
        report = await poll(self, ensemble, pod, *args, **kwargs)
        return MemberReport(pod.key, report.at, ServerMode.UNKNOWN) if report.has_serving_role else report

    monkeypatch.setattr(_MemberClient, "poll", hide_roles)
    sim = make_fragile("OnDelete")
    plan = await plan_resume(sim, "quorum-unknown")
    starts_at = sim.time + 18
    sim.hooks.append(lambda _: sim.time == starts_at and hold_election(sim))

    result = await execute(sim, plan)

    assert (result.cause, sim.stopped_running) == (AbortCause.TIMEOUT, [])


@pytest.mark.parametrize("strategy", STRATEGIES)
async def test_lasting_outage_is_repaired_after_the_stabilization_period(strategy):
    sim = make_held_rollout(strategy)
    sim.break_members(list(sim.servers), OLD_REVISION)
    plan = await plan_resume(sim)
    started_at = sim.time
    deletions = []
    sim.hooks.append(lambda _: deletions.extend(s.deleted_at for s in sim.servers.values() if s.deleted_at))

    result = await execute(sim, plan)

    assert (result.status, sorted(result.replaced)) == (RolloutStatus.DONE, ["zk-0", "zk-1", "zk-2"])
    assert 0 <= min(deletions) - started_at - sim.make_ensemble().stabilization_period <= 1


@pytest.mark.parametrize("strategy", STRATEGIES)
async def test_template_that_does_not_start_reaches_only_one_member_without_a_quorum(strategy):
    sim = make_held_rollout(strategy)
    sim.break_members(["zk-1", "zk-2"], OLD_REVISION)
    sim.failing |= {(name, NEW_REVISION) for name in sim.servers}

    result = await execute(sim, await plan_resume(sim))

    assert (result.cause, sim.recreated) == (AbortCause.NOT_REJOINED, ["zk-2"])
