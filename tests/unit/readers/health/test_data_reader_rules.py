"""When a comparison that is continued in slices polls, reads the digest counters, and ends."""

from tests.tables import for_each, row
from tests.unit.readers.health.servers import Servers
from zktui.core.zookeeper.data_comparison import Streak, begin_comparison
from zktui.readers.health.data_reader import DataReader
from zktui.util.structs import replace

POLLS_PER_ROUND = 4
LAGGING = {"missing_znodes": 9, "lag": 9}
DIFFERING = {"missing_znodes": 9}


async def begin(fault, *, at=0, **fields):
    """Return servers that answer at once, a reader, the pods, and a comparison that began at 0 s."""
    servers = Servers()
    servers.round_trip = 0
    servers.change("zk-0", **fault)
    view = await servers.read_view()
    await servers.sleep_until(at)
    comparison = replace(begin_comparison(view.ensemble, view.members, 0), **fields)
    pods = [member.pod for member in view.members]
    return servers, DataReader(servers, servers.clock, view.ensemble), pods, comparison


@for_each(
    {
        "no time for a second round": row(seconds=0.1, rounds=1),
        "the second round begins as the slice ends": row(seconds=0.2, rounds=2),
        "the second round begins as the 30 s end": row(at=29.8, seconds=3, rounds=2, is_open=False),
        "the 30 s are over": row(at=31, seconds=3, rounds=1, is_open=False),
        "the leader's pod is gone": row(gone="zk-1", seconds=3, rounds=0, is_open=False),
    },
    at=0,
    gone=None,
    is_open=True,
)
async def test_rounds_of_one_slice(at, seconds, gone, rounds, is_open):
    servers, reader, pods, comparison = await begin(LAGGING, at=at)
    pods = [pod for pod in pods if pod.name != gone]
    comparison = await servers.run(reader.advance(comparison, pods, seconds))
    assert (servers.requests.total(), comparison.is_open) == (POLLS_PER_ROUND * rounds, is_open)


@for_each(
    {
        "4 s after the last reading": row(read=["zk-0", "zk-1"]),
        "sooner": row(read_at=-3.5, read=[]),
        "a member without counters": row(fault={"has_mntr": False, "has_admin_server": False}, read=["zk-1"]),
        "a member whose pod is gone": row(gone="zk-0", read=["zk-1"]),
    },
    read_at=-4,
    fault={},
    gone=None,
)
async def test_mismatches_of_a_member_that_keeps_disagreeing(read_at, fault, gone, read):
    streaks = {"zk-0": Streak(length=9)}
    servers, reader, pods, comparison = await begin(DIFFERING | fault, streaks=streaks, mismatches_read_at=read_at)
    pods = [pod for pod in pods if pod.name != gone]
    assert sorted((await servers.run(reader.advance(comparison, pods, 0))).mismatches) == read


@for_each(
    {
        "the later of two exact comparisons decides": row(exact_times=[0.5, 1], at=1, delays=(1, 1.1)),
        "the next exact comparison would be due now": row(exact_times=[0], at=1.01, delays=(0.3, 1.1)),
    }
)
async def test_delay_until_the_next_round(exact_times, at, delays):
    streaks = {f"zk-{2 * index}": Streak(length=1, exact_at=time) for index, time in enumerate(exact_times)}
    servers, reader, _, comparison = await begin(DIFFERING, at=at, streaks=streaks)
    await servers.run(reader.wait_for_next_poll(comparison))
    shortest, longest = delays
    assert shortest < servers.clock.now() - at < longest
