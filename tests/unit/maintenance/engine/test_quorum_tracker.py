"""Tests of the spare voter count, the time since a run degraded its ensemble, and the journal's quorum events."""

import re
from itertools import pairwise
from pathlib import Path

import pytest

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.interfaces import NoResponse, Reply
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.maintenance.engine.ensembles.quorum_tracker import describe_quorum
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus

OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.SECONDS, 5.0))


async def wait_for_success(harness: Harness) -> None:
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message


def list_quorum_events(engine: Engine) -> list[JournalEvent]:
    return [event for event in engine.journal.events if event.kind == "quorum"]


@pytest.mark.parametrize(
    ("quorum", "expected"),
    [
        (QuorumStatus(QuorumHealth.QUORUM, 3, 2, "zk-2", 1), ["2/3"]),
        (QuorumStatus(QuorumHealth.NO_QUORUM, 3, 1, problem=QuorumReason(QuorumCause.NO_LEADER)), ["1/3"]),
        (QuorumStatus(QuorumHealth.UNKNOWN, 3, 0, problem=QuorumReason(QuorumCause.NO_RECENT_RESPONSE, ("zk-0",))), []),
    ],
)
def test_describe_quorum_omits_count_when_health_is_unknown(quorum: QuorumStatus, expected: list[str]) -> None:
    """Late replies on a busy machine are not an outage, and the journal must not suggest one."""
    text = describe_quorum(quorum)
    assert re.findall(r"\d+/\d+", text) == expected
    assert (quorum.reason or quorum.leader) in text


def find_follower_node(harness: Harness) -> str:
    return next(p.node for p in harness.world.list_members() if p.uid != harness.world.leader)


async def test_degraded_since_is_set_from_eviction_until_all_voters_serve(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, (find_follower_node(harness),), OPTIONS)
    await harness.clock.advance_until(lambda: engine.run.spare is not None)
    assert (engine.run.spare, engine.run.degraded_since) == (1, None)
    await harness.clock.advance_until(lambda: engine.run.degraded_since is not None)
    since = engine.run.degraded_since
    assert engine.run.spare == 0
    assert harness.world.disruption_targets
    await harness.clock.advance_until(lambda: engine.run.spare == 1)
    assert since is not None and since < harness.clock.now()
    assert engine.run.degraded_since is None
    await wait_for_success(harness)


async def test_external_failure_reduces_spare_without_setting_degraded_since(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), OPTIONS)
    await harness.clock.advance_until(lambda: engine.run.spare == 1)
    victim = next(p for p in harness.world.list_members() if p.uid != harness.world.leader)
    harness.world.freeze(victim, 3.0)
    await harness.clock.advance_until(lambda: engine.run.spare == 0)
    assert engine.run.degraded_since is None
    await wait_for_success(harness)


async def test_spare_is_negative_without_leader(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, (harness.world.pods[harness.world.leader].node,), OPTIONS)
    await harness.clock.advance_until(lambda: engine.run.spare is not None and engine.run.spare < 0)
    await harness.clock.advance_until(lambda: engine.run.spare == 1)
    await wait_for_success(harness)
    healths = [event.data["health"] for event in list_quorum_events(engine)]
    assert healths[0] == healths[-1] == "quorum"
    assert "no quorum" in healths


async def test_spare_is_unknown_while_pods_cannot_be_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), OPTIONS)
    await harness.clock.advance_until(lambda: engine.run.spare == 1)

    async def fail_list_pods(
        namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        await harness.clock.sleep(0.01)
        return NoResponse("connection refused", harness.clock.now())

    with monkeypatch.context() as patch:
        patch.setattr(harness.cluster, "list_pods", fail_list_pods)
        await harness.clock.advance_until(lambda: engine.run.spare is None)
        assert engine.run.degraded_since is None, "the run has evicted no member"
    await harness.clock.advance_until(lambda: engine.run.spare == 1)
    await wait_for_success(harness)
    assert "unknown" in [event.data["health"] for event in list_quorum_events(engine)]


async def test_journal_records_each_quorum_change_with_read_times(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, (find_follower_node(harness),), OPTIONS)
    await wait_for_success(harness)
    events = list_quorum_events(engine)
    states = [(e.data["health"], e.data["serving"], e.data["leader"]) for e in events]
    assert all(a != b for a, b in pairwise(states)), "an unchanged state was journaled"
    assert events[0].data["before"] is None
    for event in events[1:]:
        read_times, previous_times = event.data["reading"], event.data["before"]
        assert isinstance(read_times, list) and isinstance(previous_times, list)
        times = [float(str(t)) for t in (*previous_times, *read_times)]
        assert times == sorted(times)
        assert times[2] - times[1] <= 2.1, "the gap between two reads exceeds the poll interval"
