"""Which readings and polls of a server are kept."""

from tests.tables import for_each, row
from tests.unit.core.load.replies import looking, mntr, srvr, timed_out
from zktui.core.load.recent import RecentPolls, RecentReadings
from zktui.core.zookeeper.metrics import PollTime, ServerMetrics, Timing


def read_at(*times):
    recent = RecentReadings()
    for at in times:
        recent.add(at, ServerMetrics())
    return recent


@for_each(
    {
        "a second apart": row(times=[0, 1], kept=[0, 1]),
        "less than a second apart": row(times=[0, 0.5], kept=[0]),
        "an older one": row(times=[5, 1], kept=[5]),
        "the longest gap": row(times=[0, 80], kept=[0, 80]),
        "a longer gap": row(times=[0, 81], kept=[81]),
        "the longest span": row(times=[0, 75, 150], kept=[0, 75, 150]),
        "a longer span": row(times=[0, 75, 151], kept=[75, 151]),
    }
)
def test_readings_that_are_kept(times, kept):
    assert [reading.at for reading in read_at(*times).readings] == kept


@for_each(
    {
        "no reading": row(times=[], now=0, latest=None),
        "the next is due": row(times=[1, 5], now=85, latest=5),
        "the next is overdue": row(times=[1, 5], now=86, latest=None),
    }
)
def test_latest_reading(times, now, latest):
    reading = read_at(*times).get_latest(now)
    assert (reading and reading.at) == latest


def test_reading_is_kept_without_its_paths():
    recent = RecentReadings()
    recent.add(0, mntr(0, writes=(1, 2), path_reads={"/a": 1}).value)
    work = recent.get_latest(0).metrics.work
    assert (work.writes, work.path_reads) == (Timing(1, 2), {})


@for_each(
    {
        "a plain counter": row([3, 5, 5], steps=[(0, 1, Timing(2)), (1, 2, Timing(0))]),
        "a timing": row([Timing(1, 4), Timing(3, 9)], steps=[(0, 1, Timing(2, 5))]),
        "a reading that lacks the counter": row([3, None, 5], steps=[(0, 2, Timing(2))]),
        "the count has fallen": row([3, 5, 1, 2], steps=[(2, 3, Timing(1))]),
        "the total has fallen": row([Timing(1, 4), Timing(2, 9), Timing(3, 1)], steps=[]),
    }
)
def test_steps_of_a_counter(case, steps):
    recent = RecentReadings()
    for at, value in enumerate(case):
        recent.add(at, ServerMetrics(fsyncs=value))
    assert recent.list_steps(lambda metrics: metrics.fsyncs) == steps


@for_each(
    {
        "one after the other": row([srvr(0, duration=0.5), srvr(1)], kept=[0, 1]),
        "one that overlaps": row([srvr(0, duration=1.25), srvr(1)], kept=[0]),
        "a report that is repeated": row([srvr(0), srvr(0)], kept=[0]),
        "one that no view has shown": row([srvr(2, previous_poll=PollTime(0, 1))], kept=[0, 2]),
        "a timeout": row([timed_out(0)], kept=[0]),
        "a member that is not serving": row([looking(0)], kept=[]),
        "while zktui exports znodes": row([srvr(0, own=None)], kept=[]),
        "the longest span": row([srvr(0), srvr(30)], kept=[0, 30]),
        "a longer span": row([srvr(0), srvr(31)], kept=[31]),
    }
)
def test_polls_that_are_kept(case, kept):
    recent = RecentPolls()
    for report in case:
        recent.add(report)
    assert [poll.at for poll in recent.polls] == kept


def test_timeout_does_not_change_the_route():
    recent = RecentPolls()
    recent.add(srvr(0, note="by exec"))
    recent.add(timed_out(1))
    assert recent.route == "by exec"
