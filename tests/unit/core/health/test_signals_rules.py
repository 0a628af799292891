"""Which level each signal has after a series of readings."""

from itertools import accumulate

from tests.tables import for_each, row
from tests.unit.core.load.replies import basic_mntr, feed, looking, make_view, mntr, srvr, timed_out
from zktui.core.health.model import SignalLevel
from zktui.core.health.open_files import assess_open_files
from zktui.core.health.signals import assess_members
from zktui.core.load.history import LoadHistory
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.types import ServerMode

NORMAL, UNDECIDED, HIGH = SignalLevel


def assess(own, *, now=None, mode=ServerMode.FOLLOWER, leader=None, outstanding=0):
    """Return the health of zk-0 after these readings. zk-1 leads if it has readings too."""
    now = now or own[-1].at
    other = looking(now) if leader is None else srvr(now, mode=ServerMode.LEADER)
    history = LoadHistory(make_view(srvr(now), other))
    for at in (now - 2, now - 1, now):
        history.update(make_view(srvr(at, mode=mode, outstanding=outstanding), other), at)
    for (_, meter), replies in zip(history.list_serving(), (own, leader), strict=False):
        feed(meter, replies)
    return assess_members(history, now)["zk-0"]


def get_level(signal):
    return signal and signal.level


def time_operations(kind, means, step):
    """Return readings with one operation of each mean in milliseconds between them, or none for None."""
    counts = accumulate((mean is not None for mean in means), initial=0)
    totals = accumulate((mean or 0 for mean in means), initial=0)
    return [mntr(step * index, **{kind: timing}) for index, timing in enumerate(zip(counts, totals, strict=True))]


def count_events(kind, rises, **fields):
    """Return readings from the rise of a counter by each time."""
    totals = accumulate(rises.values())
    return [mntr(at, **{kind: total}, **fields) for at, total in zip(rises, totals, strict=True)]


SERIES_OF_MEANS = {
    "fast": row(means=[2, 99], level=NORMAL),
    "slow once": row(means=[100], level=UNDECIDED),
    "slow once in a long interval": row(means=[2, 900], step=10, level=UNDECIDED),
    "slow from the start": row(means=[100, 100], level=HIGH),
    "slow for 8 s": row(means=[2, 100, 100, 100, 100], level=HIGH),
    "slow for 6 s": row(means=[2, 100, 100, 100], level=UNDECIDED),
    "slow around an interval without work": row(means=[100, None, 100], level=HIGH),
    "fast again": row(means=[100, 100, 2], level=NORMAL),
    "no work": row(means=[None, None], level=None),
}


@for_each(
    SERIES_OF_MEANS
    | {
        "slow before 80 s without a write": row(means=[100, 100, None, None], step=40, level=UNDECIDED),
        "slow before a longer time without one": row(means=[100, None, None], step=41, level=None),
    },
    step=2,
)
def test_fsync_time(means, step, level):
    assert get_level(assess(time_operations("fsyncs", means, step)).fsync_time) is level


def test_signal_says_for_how_long_it_has_been_slow():
    assert assess(time_operations("fsyncs", [5, 800, 800], step=10)).fsync_time.seconds == 20


@for_each(SERIES_OF_MEANS, step=2)
@for_each({"writes": row(kind="writes"), "reads": row(kind="reads")})
def test_latency(kind, means, step, level):
    health = assess(time_operations(kind, means, step))
    assert get_level(health.latency) is level
    assert health.has_slow_writes is (kind == "writes" and level in (UNDECIDED, HIGH))


def test_latency_passes_over_a_reading_without_counters():
    first, *others = time_operations("writes", [100, 100], step=4)
    assert get_level(assess([first, basic_mntr(2), *others]).latency) is HIGH


@for_each(
    {"a fraction": (0, "under 1 ms per fsync"), "one": (1, "1 ms per fsync"), "many": (1200, "1,200 ms per fsync")}
)
def test_figure_of_a_time(case, expected):
    assert assess(time_operations("fsyncs", [case], step=2)).fsync_time.figure == expected


@for_each(
    {
        "nothing is outstanding": row(outstanding=0, readings=[mntr(0), mntr(2)], level=None),
        "the counters are not known yet": row(outstanding=7, readings=[mntr(2)], level=UNDECIDED),
        "nothing finishes": row(outstanding=7, readings=[mntr(0), mntr(2)], level=HIGH),
    }
)
def test_stall(outstanding, readings, level):
    assert get_level(assess(readings, outstanding=outstanding).stall) is level


def test_silent_leader_stalls_a_member_that_still_serves_reads():
    history = LoadHistory(make_view(srvr(0)))
    for at in range(3):
        history.update(make_view(srvr(at, outstanding=7), timed_out(at)), at)
    feed(history.list_serving()[0][1], [mntr(0), mntr(2, reads=(900, 900))])
    assert assess_members(history, 2)["zk-0"].stall.level is HIGH


def test_single_server_has_no_peer_that_could_show_a_pause():
    assert assess([mntr(2)], mode=ServerMode.STANDALONE).pauses is None


@for_each(
    {
        "one reading": row({0: 9}, level=None),
        "only earlier refusals": row({0: 9, 5: 0}, level=NORMAL),
        "one rise": row({0: 0, 5: 40}, level=UNDECIDED),
        "two rises": row({0: 0, 5: 1, 10: 0, 15: 1}, level=HIGH),
        "two rises, and 17 s without one": row({0: 0, 5: 1, 10: 1, 27: 0}, level=HIGH),
        "two rises, and 18 s without one": row({0: 0, 5: 1, 10: 1, 28: 0}, level=NORMAL),
        "two rises a minute apart": row({0: 0, 5: 1, 70: 0, 75: 1}, level=HIGH),
        "two rises further apart": row({0: 0, 5: 1, 71: 0, 75: 1}, level=UNDECIDED),
        "the next reading is overdue": row({0: 0, 5: 1, 10: 1}, now=91, level=None),
    },
    now=None,
)
def test_refusals(case, now, level):
    assert get_level(assess(count_events("refused_connections", case), now=now).refusals) is level


@for_each(
    {
        "one reading": row({0: 90}, level=None),
        "ten": row({0: 0, 5: 10}),
        "nine": row({0: 0, 5: 9}, level=NORMAL),
        "a fifth": row({0: 0, 5: 20}, sessions=100),
        "under a fifth": row({0: 0, 5: 19}, sessions=100, level=NORMAL),
        "the sessions are not counted": row({0: 0, 5: 10}, sessions=None),
        "within a minute": row({0: 0, 5: 5, 60: 0, 65: 5}),
        "within a longer time": row({0: 0, 5: 5, 60: 0, 66: 5}, level=NORMAL),
        "in one long interval": row({0: 0, 75: 10}),
        "ten, and some more later": row({0: 0, 5: 5, 60: 0, 65: 5, 75: 1}),
        "ten, and 18 s without one": row({0: 0, 5: 10, 23: 0}, level=NORMAL),
        "ten only with later ones, a minute after the first": row({0: 0, 5: 5, 60: 1, 70: 4}, level=NORMAL),
        "on a single server": row({0: 0, 5: 10}, mode=ServerMode.STANDALONE),
        "the local sessions of a follower": row({0: 0, 5: 10}, mode=ServerMode.FOLLOWER),
        "a follower without local sessions": row({0: 0, 5: 0}, mode=ServerMode.FOLLOWER, level=None),
    },
    sessions=20,
    mode=ServerMode.LEADER,
    level=HIGH,
)
def test_expiries(case, sessions, mode, level):
    assert (
        get_level(assess(count_events("expired_sessions", case, global_sessions=sessions), mode=mode).expiries) is level
    )


@for_each(
    {
        "long before the expiries": row(sessions=[900, 20, 20, 20], level=HIGH),
        "right before them": row(sessions=[20, 900, 20, 20], level=NORMAL),
        "right after them": row(sessions=[20, 20, 900, 20], level=NORMAL),
        "later": row(sessions=[20, 20, 20, 900], level=HIGH),
    }
)
def test_expiries_are_compared_with_the_sessions_of_their_time(sessions, level):
    totals = zip((0, 0, 10, 10), sessions, strict=True)
    readings = [mntr(at, expired_sessions=expired, global_sessions=count) for at, (expired, count) in enumerate(totals)]
    assert get_level(assess(readings, mode=ServerMode.LEADER).expiries) is level


def count_mismatches(rises, step=5, writes=None):
    """Return readings with these rises between them. `writes` has the fsyncs of each interval, by default one."""
    totals = zip(accumulate(rises, initial=0), accumulate(writes or [1] * len(rises), initial=0), strict=True)
    return [
        mntr(step * index, digest_mismatches=mismatches, fsyncs=(fsyncs, 0))
        for index, (mismatches, fsyncs) in enumerate(totals)
    ]


@for_each(
    {
        "none": row(count_mismatches([0, 0]), level=NORMAL),
        "none, and no write that could show one": row(count_mismatches([0, 0], writes=[0, 0])),
        "once": row(count_mismatches([0, 300]), level=UNDECIDED),
        "once, before more writes": row(count_mismatches([300, 0]), level=NORMAL),
        "twice": row(count_mismatches([1, 1]), level=HIGH),
        "twice, around a time without writes": row(count_mismatches([1, 0, 1], writes=[1, 0, 1]), level=HIGH),
        "twice, on a member that does not fsync": row(count_mismatches([1, 1], writes=[0, 0]), level=HIGH),
        "before 80 s without writes": row(count_mismatches([1, 0, 0], step=40, writes=[1, 0, 0]), level=UNDECIDED),
        "before a longer time without writes": row(count_mismatches([1, 0, 0], step=41, writes=[1, 0, 0])),
        "the leader counts them too": row(count_mismatches([1, 1]), leader=count_mismatches([0, 1])),
        "the leader counted them before": row(
            count_mismatches([0, 1, 1]), leader=count_mismatches([1, 0, 0]), level=HIGH
        ),
        "the leader has not been read since": row(count_mismatches([0, 1, 1]), leader=count_mismatches([0])),
        "no leader": row(count_mismatches([1, 1]), leader=None),
        "the leader itself": row(count_mismatches([0, 0]), mode=ServerMode.LEADER, leader=None),
    },
    leader=count_mismatches([0, 0, 0]),
    mode=ServerMode.FOLLOWER,
    level=None,
)
def test_digest_mismatches(case, leader, mode, level):
    assert get_level(assess(case, leader=leader, mode=mode).mismatches) is level


@for_each(
    {
        "no reading": row(None),
        "no count": row(ServerMetrics(max_files=1000)),
        "no limit": row(ServerMetrics(open_files=900)),
        "a limit of zero": row(ServerMetrics(open_files=900, max_files=0)),
        "85%": row(ServerMetrics(open_files=850, max_files=1000), level=NORMAL),
        "more": row(ServerMetrics(open_files=851, max_files=1000), level=HIGH),
    },
    level=None,
)
def test_open_files(case, level):
    assert get_level(assess_open_files(case)) is level
