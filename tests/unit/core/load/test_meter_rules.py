"""Which figures one server's replies give, and when they give none."""

import math

from tests.tables import for_each, row
from tests.unit.core.load.replies import (
    NEXT_EPOCH,
    REFUSAL,
    basic_mntr,
    feed,
    looking,
    lost,
    mntr,
    refused,
    srvr,
    timed_out,
)
from zktui.core.load.meter import NO_PROVIDER_ADVICE, OLD_VERSION_ADVICE, MemberMeter
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.types import MemberDetail, ServerMode

OLD = "3.4.14"


def measure(replies, now=None, **options):
    return feed(MemberMeter(), replies).measure(replies[-1].at if now is None else now, **options)


@for_each(
    {
        "one poll": row([srvr(0, 100)]),
        "two polls": row([srvr(0), srvr(4, 40)], rate=10),
        "only the last interval counts": row([srvr(0), srvr(1, 900), srvr(2, 905), srvr(5.5, 945)], rate=10),
        "a few requests in a short interval": row([srvr(0), srvr(2, 49)]),
        "a few requests in half an interval": row([srvr(0), srvr(2.25, 9)], rate=4),
        "many requests in a short interval": row([srvr(0), srvr(0.9, 50)], rate=50 / 0.9),
        "many requests in a moment": row([srvr(0), srvr(0.5, 5000)]),
        "zktui's own requests": row([srvr(0, own=5), srvr(4, 40, own=25)], rate=5),
        "own requests that have not arrived": row([srvr(0), srvr(4, 10, own=25)], rate=0),
        "own requests were unknown at first": row([srvr(0, own=None), srvr(4, 40)]),
        "own requests are unknown now": row([srvr(0), srvr(4, 40, own=None)]),
        "a poll that is repeated": row([srvr(0), srvr(4, 40), srvr(4, 80)], rate=10),
        "an older poll": row([srvr(0), srvr(4, 40), srvr(3, 30)], now=4, rate=10),
        "a poll that timed out": row([srvr(0), timed_out(2), srvr(4, 40)], rate=10),
        "a poll without a zxid": row([srvr(0), srvr(4, 40), srvr(5, 90, zxid=None)], rate=10),
        "a poll without a count": row([srvr(0), srvr(4, 40), srvr(5, requests=None)], rate=10),
        "no request at all": row([srvr(0, 7), srvr(4, 7)], rate=0),
        "the last poll is still current": row([srvr(0), srvr(4, 40)], now=19, rate=10),
        "the last poll is too old": row([srvr(0), srvr(4, 40)], now=19.5),
        "polls 20 s apart": row([srvr(0), srvr(20, 40)], rate=2),
        "polls further apart": row([srvr(0), srvr(21, 42)]),
        "the member was looking in between": row([srvr(0), looking(2), srvr(4, 40)]),
        "a count from before the election": row([looking(2), srvr(1), srvr(5, 40)]),
        "another role": row([srvr(0), srvr(4, 40, mode=ServerMode.LEADER)]),
        "another epoch": row([srvr(0), srvr(4, 40, writes=NEXT_EPOCH)]),
        "an earlier zxid": row([srvr(0, writes=5), srvr(4, 40)]),
        "the statistics were reset": row([srvr(0, 90), srvr(4, 40)]),
        "never polled": row([looking(0)]),
    },
    now=None,
    rate=None,
)
def test_request_rate(case, now, rate):
    assert measure(case, now).request_rate == rate


@for_each(
    {
        "writes": row(now=4, rate=3),
        "an old poll": row(now=20, rate=None),
    }
)
def test_write_rate(now, rate):
    assert feed(MemberMeter(), [srvr(0), srvr(4, writes=12)]).measure_write_rate(now) == rate


def test_ambiguous_number_of_connections_keeps_the_last():
    polls = [srvr(0, connections=7), srvr(1, connections=None, has_ambiguous_connections=True)]
    assert measure(polls).connections == 7


@for_each(
    {
        "one reading": row([mntr(1, writes=(2, 8))]),
        "two readings": row([mntr(1, writes=(2, 8)), mntr(3, writes=(4, 48))], latency=20),
        "slow reads beside fast writes": row([mntr(1), mntr(3, writes=(9, 9), reads=(1, 30))], latency=30),
        "requests that took no time": row([mntr(1), mntr(3, writes=(2, 0))], latency=0),
        "no request": row([mntr(1), mntr(3)]),
        "the same moment twice": row([mntr(1), mntr(1, writes=(2, 8))]),
        "a minute apart": row([mntr(1), mntr(61, writes=(2, 8))], latency=4),
        "longer apart": row([mntr(1), mntr(62, writes=(2, 8))]),
        "a count has fallen": row([mntr(1, fsyncs=(5, 0)), mntr(3, writes=(2, 8))]),
        "a total has fallen": row([mntr(1, reads=(0, 5)), mntr(3, writes=(2, 8))]),
        "the uptime has fallen": row([mntr(1, uptime=900), mntr(3, writes=(2, 8), uptime=800)]),
        "the uptime has grown": row([mntr(1, uptime=900), mntr(3, writes=(2, 8), uptime=2900)], latency=4),
        "an election in between": row([mntr(1), looking(2), mntr(3, writes=(2, 8))]),
        "a reading from before the election": row([looking(2), mntr(1), mntr(3, writes=(2, 8))]),
        "a reading from the moment of the election": row([looking(2), mntr(2), mntr(3, writes=(2, 8))], latency=4),
        "a lost reply in between": row([mntr(1), lost(2), mntr(3, writes=(2, 8))], latency=4),
        "a short interval is current for 15 s": row([mntr(1), mntr(3, writes=(2, 8))], now=18, latency=4),
        "a short interval later on": row([mntr(1), mntr(3, writes=(2, 8))], now=19),
        "a long interval is current for longer": row([mntr(1), mntr(41, writes=(2, 8))], now=101, latency=4),
    },
    now=None,
    latency=None,
)
def test_latency(case, now, latency):
    now = now or case[-1].at
    assert measure([*case, srvr(now)]).latency == latency


def test_paths_that_are_new_or_unused_are_left_out():
    earlier = mntr(0, path_reads={"/used": 5, "/unused": 5})
    later = mntr(2, path_reads={"/used": 9, "/unused": 5, "/cut-off-before": 900})
    assert feed(MemberMeter(), [earlier, later]).get_interval(2).work.path_reads == {"/used": 4}


@for_each(
    {
        "counters": row([mntr(1)]),
        "neither mntr nor an AdminServer": row([refused(1)], missing=REFUSAL, can_report=False),
        "a source has been enabled": row([refused(1), mntr(2)]),
        "another metrics provider": row([basic_mntr(1)], missing=NO_PROVIDER_ADVICE),
        "a reply that was cut short": row([mntr(1), basic_mntr(2)]),
        "an old version": row([srvr(0, version=OLD), basic_mntr(1)], missing=OLD_VERSION_ADVICE),
        "an old version without mntr": row(
            [srvr(0, version=OLD), refused(1)], missing=OLD_VERSION_ADVICE, can_report=False
        ),
        "a lost reply": row([lost(1)], error="timed out"),
        "a reply after a lost one": row([lost(1), mntr(2)]),
    },
    missing="",
    error="",
    can_report=True,
)
def test_reason_for_missing_counters(case, missing, error, can_report):
    meter = feed(MemberMeter(), case)
    assert (meter.measure(2).missing_source, meter.error, meter.can_report_metrics) == (missing, error, can_report)


@for_each(
    {
        "nothing": row([srvr(5)], read_at=-math.inf),
        "a read": row([mntr(3)], read_at=3),
        "a lost read": row([mntr(3), lost(4)], read_at=4),
        "the counters of a poll": row([srvr(5, detail=MemberDetail(metrics=ServerMetrics(), at=2))], read_at=2),
        "a poll's detail without counters": row([srvr(5, detail=MemberDetail(at=2))], read_at=-math.inf),
        "a poll's counters from before the election": row(
            [looking(3), srvr(5, detail=MemberDetail(metrics=ServerMetrics(), at=2))], read_at=-math.inf
        ),
        "a poll's counters from the moment of the election": row(
            [looking(3), srvr(5, detail=MemberDetail(metrics=ServerMetrics(), at=3))], read_at=3
        ),
    }
)
def test_time_of_the_last_read(case, read_at):
    assert feed(MemberMeter(), case).read_at == read_at


def test_signals_take_no_reading_from_before_an_election():
    meter = feed(MemberMeter(), [looking(3), mntr(1), mntr(3), mntr(5)])
    assert [reading.at for reading in meter.recent.readings] == [3, 5]


@for_each(
    {
        "the first poll": row([srvr(0, 900, writes=900, outstanding=9)]),
        "requests outstanding twice": row([srvr(0, outstanding=1), srvr(1, outstanding=1)], is_busy=True),
        "requests outstanding only before": row([srvr(0, outstanding=1), srvr(1)]),
        "requests outstanding only now": row([srvr(0), srvr(1, outstanding=1)]),
        "one write": row([srvr(0), srvr(1, writes=1)]),
        "two writes": row([srvr(0), srvr(1, writes=1), srvr(2, writes=2)], is_busy=True),
        "two writes far apart": row([srvr(0), srvr(1, writes=1), srvr(15, writes=1), srvr(22, writes=2)]),
        "zktui's session": row([srvr(0), srvr(1, writes=3, own_sessions=1)]),
        "writes beside zktui's session": row([srvr(0), srvr(1, writes=4, own_sessions=1)], is_busy=True),
        "writes long after zktui's session": row(
            [srvr(0, own_sessions=1), srvr(15, own_sessions=1), srvr(22, writes=2, own_sessions=1)], is_busy=True
        ),
        "as many requests as probes send": row([srvr(0), srvr(5, 20)]),
        "more requests": row([srvr(0), srvr(5, 21)], is_busy=True),
        "the pings of idle sessions": row([srvr(0), srvr(5, 190, connections=100)]),
        "requests beside pings": row([srvr(0), srvr(5, 200, connections=100)], is_busy=True),
        "requests while the connections are unknown": row([srvr(0), srvr(5, 21, connections=None)], is_busy=True),
        "requests while zktui exports znodes": row([srvr(0), srvr(5, 9000, own=None)]),
        "19 s after the writes": row([srvr(0), srvr(1, writes=2), srvr(20, writes=2)], is_busy=True),
        "20 s after the writes": row([srvr(0), srvr(1, writes=2), srvr(20, writes=2), srvr(21, writes=2)]),
    },
    is_busy=False,
)
def test_busy_member(case, is_busy):
    assert feed(MemberMeter(), case).is_busy(case[-1].at) is is_busy


def waiting(*times, **fields):
    return [srvr(at, outstanding=2, **fields) for at in times]


@for_each(
    {
        "nothing finishes": row([*waiting(0, 1, 1.5), mntr(0), mntr(1.5)], is_stalled=True),
        "two polls": row([*waiting(0, 2), mntr(0), mntr(2)]),
        "three polls in quick succession": row([*waiting(0, 0.5, 1), mntr(0), mntr(2)]),
        "one poll": row([srvr(0), *waiting(2)], is_suspect=False),
        "a write has finished": row([*waiting(0, 1), *waiting(2, writes=1), mntr(0), mntr(2)], is_suspect=False),
        "nothing is outstanding": row([srvr(0), srvr(1), srvr(2), mntr(0), mntr(2)], is_suspect=False),
        "the polls are old": row([*waiting(0, 1, 2), mntr(10), mntr(20)]),
        "the counters were read once": row([*waiting(0, 1, 2), mntr(2)]),
        "the counters are older than the wait": row([mntr(0), mntr(2), *waiting(1, 2, 3)]),
        "steady reads": row([*waiting(0, 1, 2), mntr(0), mntr(2, reads=(9, 100))], is_suspect=False),
        "a few reads": row([*waiting(0, 1, 2), mntr(0), mntr(2, reads=(9, 99))], is_stalled=True),
        "steady reads without a leader": row(
            [*waiting(0, 1, 2), mntr(0), mntr(2, reads=(9, 100))], has_leader=False, is_stalled=True, is_suspect=False
        ),
        "no counters, and only probes finish": row(
            [refused(0), *waiting(0, 1), srvr(2, 7, outstanding=5)], is_stalled=True
        ),
        "no counters, and more requests finish": row([refused(0), *waiting(0, 1), srvr(2, 8, outstanding=5)]),
        "no counters, while zktui exports znodes": row([refused(0), *waiting(0, 1, 2, own=None)]),
    },
    has_leader=True,
    is_stalled=False,
    is_suspect=True,
)
def test_stall(case, has_leader, is_stalled, is_suspect):
    meter = feed(MemberMeter(), case)
    assert (meter.is_stalled(case[-1].at, has_leader=has_leader), meter.may_be_stalled) == (is_stalled, is_suspect)
