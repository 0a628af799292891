"""Which members an ensemble's history measures, what it marks, and when it takes a sample."""

from tests.tables import for_each, row
from tests.unit.core.load.replies import NEXT_EPOCH, feed, looking, make_member, make_view, mntr, srvr, timed_out
from zktui.core.load.history import LoadHistory, MarkKind
from zktui.core.zookeeper.types import ServerMode
from zktui.util.structs import replace

LEADER = ServerMode.LEADER
RESTART, ELECTION = MarkKind


def follow(*rounds, is_sampled=True):
    """Return the history of these rounds of polls, with a sample after each but the last."""
    history = LoadHistory(make_view(*rounds[0]))
    for entries in rounds:
        view = make_view(*entries)
        now = max(member.report.at for member in view.members)
        history.update(view, now)
        if is_sampled and entries is not rounds[-1]:
            history.record_sample(now)
    return history


def healthy(at, received=0, **fields):
    return [srvr(at, received, **fields), srvr(at, mode=LEADER, **fields), srvr(at, **fields)]


def with_first(at, **fields):
    return [make_member(0, srvr(at), **fields), *healthy(at)[1:]]


def list_names(pairs):
    return [member.pod.name for member, _ in pairs]


@for_each(
    {
        "nothing changes": row([with_first(0, started=5), with_first(1, started=5)]),
        "a new container": row([with_first(0, started=5), with_first(1, started=9)], marks=[RESTART]),
        "a container that has stopped": row([with_first(0, started=5), with_first(1), with_first(2, started=5)]),
        "a new pod that has not started": row([with_first(0, started=5), with_first(1, uid="new")]),
        "a new pod": row([with_first(0, started=5), with_first(1, uid="new", started=5)], marks=[RESTART]),
        "a pod that has been replaced": row([with_first(0, started=5), with_first(1, started=9, replaced=True)]),
        "a new epoch": row([healthy(0), healthy(1, writes=NEXT_EPOCH)], marks=[ELECTION]),
        "a new epoch without a leader": row([healthy(0), [srvr(1, writes=NEXT_EPOCH), looking(1), looking(1)]]),
        "a leader without a zxid in between": row(
            [healthy(0), healthy(1, zxid=None), healthy(2, writes=NEXT_EPOCH)], marks=[ELECTION]
        ),
        "an earlier epoch": row([healthy(0, writes=NEXT_EPOCH), healthy(1)]),
    },
    marks=[],
)
def test_marks(case, marks):
    assert [mark.kind for mark in follow(*case).marks] == marks


@for_each(
    {
        "a serving member": row(srvr(0), is_serving=True, is_measured=True),
        "a timeout": row(timed_out(0), is_measured=True),
        "a member that is looking": row(looking(0)),
        "a pod that has been replaced": row(make_member(0, srvr(0), replaced=True)),
    },
    is_serving=False,
    is_measured=False,
)
def test_members_that_are_measured(case, is_serving, is_measured):
    history = follow([case])
    assert (bool(history.list_serving()), bool(history.list_measured())) == (is_serving, is_measured)


@for_each(
    {
        "a leader that answers": row([timed_out(0), srvr(0, mode=LEADER), timed_out(0)]),
        "a standalone server": row([timed_out(0), srvr(0, mode=ServerMode.STANDALONE)]),
        "two leaders": row([timed_out(0), srvr(0, mode=LEADER), srvr(0, mode=LEADER)]),
        "a leader that does not answer": row([srvr(0), timed_out(0), srvr(0)], is_silent=True),
        "a leader that only a follower reaches": row([srvr(0, leader_synced_at=0), timed_out(0), srvr(0)]),
        "an election": row([looking(0), looking(0), looking(0)]),
    },
    is_silent=False,
)
def test_silent_leader(case, is_silent):
    assert follow(case).has_silent_leader(0) is is_silent


def test_leader_that_the_quorum_knows_is_not_silent():
    view = make_view(srvr(0), timed_out(0), srvr(0))
    assert not LoadHistory(replace(view, quorum=replace(view.quorum, leader="zk-1"))).has_silent_leader(0)


@for_each(
    {
        "a leader": row(mode=LEADER, rate=3),
        "a single server": row(mode=ServerMode.STANDALONE, rate=3),
        "a follower": row(mode=ServerMode.FOLLOWER),
        "a standalone server beside the ensemble": row(mode=ServerMode.STANDALONE, separate=True),
    },
    separate=False,
    rate=None,
)
def test_write_rate_comes_from_the_leader(mode, separate, rate):
    rounds = [[srvr(at, writes=3 * at, mode=mode, separate=separate)] for at in (0, 4)]
    assert follow(*rounds).measure(4).write_rate == rate


@for_each(
    {
        "the same rates": row(received=[0, 500, 1000, 1550], is_steady=True),
        "no requests": row(received=[0, 0, 0], is_steady=True),
        "one sample": row(received=[0, 0]),
        "another rate than in the last sample": row(received=[0, 500, 1500, 2000]),
        "another rate than in the sample before": row(received=[0, 1000, 1500, 2000]),
        "another write rate": row(received=[0, 0, 0], writes=[0, 0, 50]),
        "a slow member": row(received=[0, 0, 0], latency=100),
        "a member that is almost slow": row(received=[0, 0, 0], latency=99, is_steady=True),
    },
    writes=[0] * 4,
    latency=0,
    is_steady=False,
)
def test_steady_load(received, writes, latency, is_steady):
    history = follow(*(healthy(5 * step, count, writes=writes[step]) for step, count in enumerate(received)))
    now = 5 * (len(received) - 1)
    feed(history.list_serving()[0][1], [mntr(now - 1), mntr(now, writes=(1, latency))])
    assert history.is_steady(now) is is_steady


def stalled(at):
    return [srvr(at, outstanding=2), timed_out(at), srvr(at)]


@for_each(
    {
        "the first": row([healthy(0)], is_due=True),
        "a recent sample": row([healthy(0), healthy(4)]),
        "an old sample": row([healthy(0), healthy(5)], is_due=True),
        "an election since": row([healthy(0), healthy(1, writes=NEXT_EPOCH)], is_due=True),
        "an election that the sample shows": row(
            [healthy(0), healthy(1, writes=NEXT_EPOCH), healthy(2, writes=NEXT_EPOCH)]
        ),
        "a member has gone": row([healthy(0), [looking(1), *healthy(1)[1:]]], is_due=True),
        "a stall has begun": row([stalled(0), stalled(1), stalled(2)], is_due=True),
        "a stall goes on": row([stalled(0), stalled(1), stalled(2), stalled(3)]),
    },
    is_due=False,
)
def test_next_sample(case, is_due):
    assert follow(*case).is_sample_due(case[-1][-1].at, interval=5) is is_due


def test_one_stalled_member_makes_the_ensemble_stalled():
    assert follow(stalled(0), stalled(1), stalled(2)).measure(2).is_stalled


def test_samples_are_kept_for_exactly_an_hour():
    history = follow(healthy(0), healthy(1), healthy(2))
    history.record_sample(3601)
    assert [sample.at for sample in history.samples] == [1, 3601]


def test_member_that_has_left_is_forgotten():
    history = follow(with_first(0, started=5), [make_member(1, srvr(1))], with_first(2, started=5))
    assert [mark.kind for mark in history.marks] == [RESTART]
    assert list_names(history.list_serving()) == ["zk-0", "zk-1", "zk-2"]


def test_paths_add_up_reads_but_not_writes():
    history = follow(healthy(2))
    paths = {"/a": 0, "/b": 0}
    for _, meter in history.list_serving()[1:]:
        later = mntr(2, path_reads={"/a": 4}, path_writes={"/b": 20})
        feed(meter, [mntr(0, path_reads=paths, path_writes=paths), later])
    assert history.list_paths(2) == [("/b", 0, 10), ("/a", 4, 0)]
