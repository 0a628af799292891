"""Which members are named for expired sessions, if each has local sessions of its own."""

from tests.tables import for_each, row
from tests.unit.core.load.replies import feed, make_view, mntr, srvr, timed_out
from zktui.core.health.model import is_high
from zktui.core.health.signals import assess_members
from zktui.core.load.history import LoadHistory
from zktui.core.zookeeper.types import ServerMode

NOW = 6


def assess(local, expired, *, global_sessions=0, last_report=None):
    """Return the signals of three members that are read one after the other. zk-0 leads."""
    history = LoadHistory(make_view(srvr(NOW, mode=ServerMode.LEADER), srvr(NOW), srvr(NOW)))
    history.update(history.ensemble, NOW)
    for ordinal, (_, meter) in enumerate(history.list_serving()):
        start = ordinal / 10
        left = max(0, local[ordinal] - expired[ordinal])
        before = mntr(start, expired_sessions=0, local_sessions=local[ordinal], global_sessions=global_sessions)
        after = mntr(start + 5, expired_sessions=expired[ordinal], local_sessions=left, global_sessions=0)
        feed(meter, [before, after])

    if last_report is not None:
        history.update(make_view(last_report, srvr(NOW), srvr(NOW)), NOW)
    return {name: health.expiries for name, health in assess_members(history, NOW).items()}


@for_each(
    {
        "a wave on a follower": row(local=[0, 205, 0], expired=[0, 200, 0], named=["zk-1"]),
        "a few of the leader's many": row(local=[400, 0, 0], expired=[12, 0, 0], named=[]),
        "a few of a follower's many": row(local=[0, 400, 0], expired=[0, 12, 0], named=[]),
        "most of a follower's few, beside many on the next": row(local=[0, 14, 400], expired=[0, 12, 0], named=[]),
        "most of a follower's few, beside many on the last": row(local=[400, 14, 0], expired=[0, 12, 0], named=[]),
        "most of a follower's few, beside many global ones": row(
            local=[0, 14, 0], expired=[0, 12, 0], global_sessions=400, named=[]
        ),
        "a wave that is under ten on each member": row(
            local=[20, 20, 20], expired=[8, 8, 4], named=["zk-0", "zk-1", "zk-2"]
        ),
        "a wave beside the usual few": row(local=[50, 200, 50], expired=[1, 200, 12], named=["zk-1"]),
        "a fifth of all": row(local=[30, 30, 30], expired=[0, 20, 0], global_sessions=10, named=["zk-1"]),
        "under a fifth of all": row(local=[30, 30, 30], expired=[0, 20, 0], global_sessions=11, named=[]),
        "a wave that began and ended between two readings": row(local=[0, 0, 0], expired=[0, 50, 0], named=["zk-1"]),
        "a wave without local sessions": row(local=[0, 0, 0], expired=[30, 0, 0], global_sessions=40, named=["zk-0"]),
    },
    global_sessions=0,
)
def test_named_members(local, expired, global_sessions, named):
    signals = assess(local, expired, global_sessions=global_sessions)
    assert [name for name, signal in signals.items() if is_high(signal)] == named


def test_figure_counts_the_other_members():
    signals = assess(local=[20, 20, 20], expired=[8, 8, 4], global_sessions=5)
    assert signals["zk-2"].figure == "4 in 5s and 16 on other members, with up to 65 open"


def test_only_followers_with_local_sessions_are_measured():
    signals = assess(local=[0, 3, 0], expired=[0, 0, 0])
    assert [name for name, signal in signals.items() if signal is not None] == ["zk-0", "zk-1"]


def test_member_that_does_not_answer_is_not_named():
    assert assess(local=[50, 0, 0], expired=[50, 0, 0], last_report=timed_out(NOW))["zk-0"] is None
