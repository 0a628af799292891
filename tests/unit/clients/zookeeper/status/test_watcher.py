"""Tests for the member watcher in virtual time: its polling schedule, its deltas and its cleanup."""

from itertools import pairwise

from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_pod
from tests.unit.clients.zookeeper.status.watcher_harness import (
    CONFIG,
    run_watcher,
)
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, SourceFailure, SourceKind
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    MemberDetail,
    ServerMode,
    VoterView,
)


async def test_members_are_polled_every_second_and_reported_in_one_batch() -> None:
    async with run_watcher() as harness:
        await harness.clock.advance(5.5)
    assert harness.watcher.kinds == (SourceKind.MEMBERS, SourceKind.CONFIG)
    for name in ("zk-0", "zk-1", "zk-2"):
        times = harness.get_poll_times(name)
        assert len(times) in (5, 6)
        assert max(b - a for a, b in pairwise(times)) < EVIDENCE_MAX_AGE * 0.6
    polled = [delta for delta in harness.get_deltas(PollResult) if isinstance(delta, PollResult)]
    assert {len(delta.reports) for delta in polled} == {3}
    assert {delta.ensemble for delta in polled} == {harness.ensemble.key}


async def test_slow_member_delays_no_other_and_has_one_poll_in_flight() -> None:
    async with run_watcher() as harness:
        harness.members.latency["zk-1"] = 1.5
        await harness.clock.advance(6.2)
    assert harness.members.peak_in_flight == 1
    assert len(harness.get_poll_times("zk-0")) >= 6
    slow_times = harness.get_poll_times("zk-1")
    assert all(1.5 <= b - a < 1.6 for a, b in pairwise(slow_times))


async def test_member_is_polled_with_its_peers_again_after_a_slow_reply():
    async with run_watcher() as harness:
        harness.members.latency["zk-1"] = 1.3
        await harness.clock.advance(0.5)
        harness.members.latency["zk-1"] = 0.0
        await harness.clock.advance(6.0)

    assert harness.get_poll_times("zk-1")[-3:] == harness.get_poll_times("zk-0")[-3:]


async def test_replaced_member_is_polled_with_its_peers():
    async with run_watcher() as harness:
        await harness.clock.advance(1.4)
        harness.pods[0] = make_pod("zk-0", uid="reborn")
        await harness.clock.advance(5.0)

    assert harness.get_poll_times("zk-0")[-3:] == harness.get_poll_times("zk-1")[-3:]


async def test_interval_can_be_changed_while_running() -> None:
    async with run_watcher() as harness:
        await harness.clock.advance(2.1)
        harness.watcher.interval = 0.5
        await harness.clock.advance(3.0)
    late = [at for at in harness.get_poll_times("zk-0") if at > 2.1]
    assert len(late) in (5, 6)


async def test_detail_is_polled_every_minute_and_carried_forward() -> None:
    async with run_watcher() as harness:
        await harness.clock.advance(100.0)
    detailed = [round(at) for at, name, detail in harness.members.polls if name == "zk-0" and detail]
    assert detailed == [0, 60]
    for delta in harness.get_deltas(PollResult):
        assert isinstance(delta, PollResult)
        assert all(report.detail == MemberDetail(watches=7) for report in delta.reports)


async def test_detail_is_polled_again_when_its_voter_count_differs_from_the_config() -> None:
    async with run_watcher() as harness:
        harness.members.detail = MemberDetail(quorum_size=5)
        await harness.clock.advance(65.0)
        harness.members.detail = MemberDetail(quorum_size=3)
        await harness.clock.advance(50.0)
    detailed = [round(at) for at, name, detail in harness.members.polls if name == "zk-0" and detail]
    assert [at for at in detailed if at > 65] == [76]


async def test_config_is_read_every_15_seconds_and_when_pod_is_replaced() -> None:
    async with run_watcher() as harness:
        await harness.clock.advance(20.0)
        harness.pods[0] = make_pod("zk-0", uid="reborn")
        await harness.clock.advance(5.0)
        updates = harness.get_deltas(ConfigUpdate)
    assert [round(at) for at, _ in harness.members.config_reads] == [0, 15, 20]
    assert harness.members.config_reads[-1][1] == ("zk-1", "zk-2", "zk-0")  # the new pod has no report yet
    assert [delta.config for delta in updates if isinstance(delta, ConfigUpdate)] == [CONFIG] * 3


async def test_leader_is_queried_last_for_config() -> None:
    async with run_watcher() as harness:
        harness.pods.reverse()
        await harness.clock.advance(16.0)
    assert harness.members.config_reads[-1][1] == ("zk-1", "zk-0", "zk-2")


async def test_failed_config_read_is_reported_and_retried_soon() -> None:
    async with run_watcher() as harness:
        harness.members.config_reply = None
        await harness.clock.advance(7.0)
    assert [round(at) for at, _ in harness.members.config_reads] == [0, 3, 6]
    first = harness.get_deltas(ConfigUpdate)[0]
    assert isinstance(first, ConfigUpdate)
    assert (first.config, first.error) == (None, "no member tells")


async def test_pending_voter_view_is_retried_soon() -> None:
    async with run_watcher() as harness:
        harness.members.config_reply = replace(CONFIG, voter_views={harness.pods[0].uid: VoterView(pending=True)})
        await harness.clock.advance(4.0)
        harness.members.config_reply = CONFIG
        await harness.clock.advance(6.0)
    assert [round(at) for at, _ in harness.members.config_reads] == [0, 3, 6]


async def test_losing_all_members_reports_one_failure_until_next_reply() -> None:
    async with run_watcher() as harness:
        await harness.clock.advance(2.5)
        harness.members.unreachable = {"zk-0", "zk-1", "zk-2"}
        harness.members.latency["zk-2"] = 0.5
        await harness.clock.advance(5.0)
        failures = [delta for delta in harness.get_deltas(SourceFailure) if isinstance(delta, SourceFailure)]
        assert [delta.kind for delta in failures] == [SourceKind.MEMBERS, SourceKind.CONFIG]
        assert {delta.error for delta in failures} == {"the API server is slow"}
        at, last = harness.batches[-1]
        assert at < 4.2
        assert isinstance(last[0], PollResult)
        assert [(report.mode, report.error) for report in last[0].reports] == [
            (ServerMode.UNKNOWN, "the API server is slow")
        ] * 3
        assert isinstance(last[-1], SourceFailure)
        harness.members.unreachable = set()
        await harness.clock.advance(2.0)
    after_recovery = [delta for at, batch in harness.batches if at > 7.5 for delta in batch]
    assert {type(delta) for delta in after_recovery} == {PollResult, ConfigUpdate}


async def test_source_failure_is_updated_when_reason_changes() -> None:
    async with run_watcher() as harness:
        harness.members.unreachable = {"zk-0", "zk-1", "zk-2"}
        await harness.clock.advance(4.0)
        harness.members.error = "not permitted"
        await harness.clock.advance(6.0)
    errors = [delta.error for delta in harness.get_deltas(SourceFailure) if delta.kind is SourceKind.MEMBERS]
    assert errors == ["the API server is slow", "not permitted"]


async def test_other_members_are_unreachable_while_one_is_reached() -> None:
    async with run_watcher() as harness:
        harness.members.unreachable = {"zk-0", "zk-1"}
        await harness.clock.advance(4.0)
    assert harness.get_deltas(SourceFailure) == []
    last = harness.batches[-1][1][0]
    assert isinstance(last, PollResult)
    assert {report.pod.name: report.mode for report in last.reports} == {
        "zk-0": ServerMode.UNREACHABLE,
        "zk-1": ServerMode.UNREACHABLE,
        "zk-2": ServerMode.LEADER,
    }


async def test_removed_pods_are_no_longer_polled() -> None:
    async with run_watcher() as harness:
        await harness.clock.advance(1.5)
        harness.pods.pop()
        await harness.clock.advance(3.0)
    assert max(harness.get_poll_times("zk-2")) < 1.5
    assert max(harness.get_poll_times("zk-0")) > 3.0


async def test_slow_members_are_repolled_before_reports_go_stale() -> None:
    async with run_watcher() as harness:
        harness.members.latency = {pod.name: 0.8 for pod in harness.pods}
        await harness.clock.advance(10)
    for pod in harness.pods:
        assert max(later - earlier for earlier, later in pairwise(harness.get_poll_times(pod.name))) < 0.9


async def test_config_is_read_immediately_when_member_starts_serving():
    """Until its voter view is known, the screen shows that no member can be lost."""
    async with run_watcher() as harness:
        harness.members.unreachable = {"zk-0"}
        await harness.clock.advance(2.5)
        harness.members.unreachable = set()
        await harness.clock.advance(5)
        assert [int(at) for at, _ in harness.members.config_reads] == [0, 3]
