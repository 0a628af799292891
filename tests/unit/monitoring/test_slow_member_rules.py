"""When slow requests and pauses name the CPU limit or the heap."""

from itertools import cycle

import pytest

from tests.tables import for_each, row
from tests.ui.fakes import TIMESTAMP
from tests.unit.core.diagnosis.faults import SERVER
from tests.unit.monitoring.troubled_cluster import THROTTLED, TroubledCluster, format_cgroup
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.health.model import MemberHealth, Signal, SignalLevel
from zktui.core.interfaces import NoResponse

HIGH = Signal(SignalLevel.HIGH, "900 ms")
NAMES = ("zk-0", "zk-1", "zk-2")
SLOW = MemberHealth(latency=HIGH, has_slow_writes=True)
SLOW_FSYNC = MemberHealth(latency=HIGH, has_slow_writes=True, fsync_time=HIGH)
ALL_SLOW = dict.fromkeys(NAMES, SLOW)
ALL_SLOW_FSYNC = dict.fromkeys(NAMES, SLOW_FSYNC)
ALL_THROTTLED = dict.fromkeys(NAMES, THROTTLED)
BECAUSE = "Requests are slow because"
UNEXPLAINED = ["Requests are slow"]


@pytest.fixture
async def cluster(tmp_path):
    cluster = TroubledCluster(tmp_path)
    cluster.signals = ALL_SLOW
    yield cluster
    await cluster.investigator.close()


def list_lines(cluster):
    return [problem.stable_message for problem in drop_repetitions(cluster.problems)]


@for_each(
    {
        "fsyncs that only look slow": row(
            ALL_SLOW_FSYNC,
            cgroups=ALL_THROTTLED,
            expected=[f"{BECAUSE} the CPU limit (50m) throttles zk-0, zk-1 and zk-2"],
        ),
        "the leader": row(cgroups={"zk-1": THROTTLED}, expected=[f"{BECAUSE} the CPU limit (50m) throttles zk-1"]),
        "both followers": row(
            cgroups={"zk-0": THROTTLED, "zk-2": THROTTLED},
            expected=[f"{BECAUSE} the CPU limit (50m) throttles zk-0 and zk-2"],
        ),
        "a follower for which nobody waits": row(cgroups={"zk-0": THROTTLED}, expected=UNEXPLAINED),
        "a follower's own clients": row(
            {"zk-0": SLOW}, cgroups={"zk-0": THROTTLED}, expected=[f"{BECAUSE} the CPU limit (50m) throttles zk-0"]
        ),
        "pauses": row(
            {"zk-0": MemberHealth(pauses=HIGH, fsync_time=HIGH)},
            cgroups={"zk-0": THROTTLED},
            expected=["zk-0 keeps pausing: the CPU limit (50m) throttles zk-0"],
        ),
        "half of the periods": row(cgroups={"zk-1": format_cgroup(30, 15)}, expected=UNEXPLAINED),
        "the few periods of an idle server": row(cgroups={"zk-1": format_cgroup(4, 3)}, expected=UNEXPLAINED),
        "a harmless limit beside a slow disk": row(
            {"zk-0": MemberHealth(fsync_time=HIGH)},
            cgroups={"zk-0": format_cgroup(30, 0)},
            expected=["zk-0 has a slow disk"],
        ),
        "an exec that times out": row(
            {"zk-0": MemberHealth(fsync_time=HIGH)},
            cgroups={"zk-0": NoResponse("timed out", 0.0)},
            expected=["zk-0 has slow fsyncs"],
        ),
        "two slow disks beside a throttled leader": row(
            {"zk-0": SLOW_FSYNC, "zk-2": SLOW_FSYNC},
            cgroups={"zk-1": THROTTLED},
            expected=[f"{BECAUSE} zk-0 has a slow disk", "zk-2 has a slow disk"],
        ),
    },
    case=ALL_SLOW,
)
async def test_cpu_limit_is_named_in_the_first_round(cluster, case, cgroups, expected):
    cluster.signals = case
    cluster.cgroups = cgroups
    await cluster.watch(25)
    assert list_lines(cluster) == expected
    assert len(cluster.execs) == len({name for name, _ in cluster.execs})


async def test_healthy_ensemble_under_a_limit_gets_no_request(cluster):
    cluster.signals = {}
    cluster.cgroups = ALL_THROTTLED
    await cluster.watch(90)
    assert (cluster.problems, cluster.execs, cluster.words) == ((), [], [])


async def test_start_of_a_jvm_is_not_read(cluster):
    cluster.cgroups = {"zk-1": THROTTLED}
    cluster.change_pod(1, start_times=((SERVER, TIMESTAMP),))
    await cluster.watch(25)
    assert [name for name, _ in cluster.execs] == ["zk-0", "zk-2"]
    assert list_lines(cluster) == UNEXPLAINED


@for_each({"a short break": (10, True), "a new trouble": (65, False)})
async def test_result_holds_while_the_slowness_comes_and_goes(cluster, case, expected):
    cluster.cgroups = ALL_THROTTLED
    await cluster.watch(25)
    cluster.signals = {}
    await cluster.watch(case)
    assert not cluster.problems

    cluster.signals = ALL_SLOW
    await cluster.watch(2)
    assert ("CPU limit" in list_lines(cluster)[0]) is expected


@for_each(
    {
        "full after collections": row([72, 85, 98], expected=True),
        "freed by collections": row([98] * 30 + [60], expected=False),
        "no collection": row([95], expected=False),
        "two collections": row([90] * 25 + [95], expected=False),
    }
)
async def test_heap_is_named_after_a_minute(cluster, case, expected):
    cluster.heaps = {"zk-1": cycle(case)}
    await cluster.watch(75)
    assert list_lines(cluster) == UNEXPLAINED
    await cluster.watch(10)
    assert list_lines(cluster) == ([f"{BECAUSE} the heap of zk-1 stays full"] if expected else UNEXPLAINED)


@pytest.mark.parametrize(("measured", "remaining"), [(0.0, 16), (12.0, 8), (25.0, 0)])
async def test_slowness_that_the_counters_have_shown_counts_toward_the_wait(cluster, measured, remaining):
    """A starved server's counters arrive so rarely that its slowness is old by the time that it is a problem."""
    cluster.signals = {"zk-0": MemberHealth(latency=Signal(SignalLevel.HIGH, "900 ms", measured))}
    await cluster.watch(remaining + 1)
    assert cluster.execs == []
    await cluster.watch(2)
    assert cluster.execs


async def test_heap_with_room_is_read_once_in_a_round(cluster):
    cluster.heaps = {"zk-1": cycle([40])}
    await cluster.watch(300)
    assert sorted(cluster.words) == [(name, "envi") for name in NAMES for _ in range(3)]


async def test_full_heap_comes_before_the_limit_that_its_collections_use_up(cluster):
    cluster.heaps = {"zk-1": cycle([80, 98])}
    cluster.cgroups = {"zk-1": THROTTLED}
    await cluster.watch(85)
    assert list_lines(cluster) == [f"{BECAUSE} the heap of zk-1 stays full, and the CPU limit (50m) throttles zk-1"]


async def test_full_heap_does_not_hide_a_slow_disk(cluster):
    cluster.signals = ALL_SLOW_FSYNC
    cluster.heaps = {name: cycle([80, 98]) for name in NAMES}
    await cluster.watch(85)
    assert list_lines(cluster)[0] == f"{BECAUSE} zk-0 has slow fsyncs while its heap stays full"
