"""When late polls show that a member pauses, and not the link or zktui's own requests."""

from tests.tables import for_each, row
from tests.unit.core.builders import make_pod
from zktui.core.health.model import SignalLevel
from zktui.core.health.pauses import MIN_DELAY, PEER_WINDOW, SIMULTANEOUS, assess_pauses
from zktui.core.load.recent import RecentPolls
from zktui.core.zookeeper.metrics import PollTime, RequestCount
from zktui.core.zookeeper.types import MemberReport, ServerMode

NORMAL, UNDECIDED, HIGH = SignalLevel
FIVE_LATE = dict.fromkeys((2, 7, 12, 17, 22), 0.3)
TIMEOUT = 1.5


def make_polls(durations=None, *, usual=0.01, seconds=30, offset=0.0, transfers=(), mode=ServerMode.FOLLOWER, **fields):
    """Poll each second. `durations` has the polls that take longer than `usual`, by their second."""
    polls = RecentPolls()
    for second in range(seconds):
        duration = (durations or {}).get(second, usual)
        answer = ServerMode.UNREACHABLE if duration == TIMEOUT else mode
        polls.add(MemberReport(make_pod().key, second + offset, answer, duration=duration, **fields))
    polls.transfers.extend(PollTime(*transfer) for transfer in transfers)
    return polls


@for_each(
    {
        "no late poll": row(own={}, level=NORMAL),
        "five late polls": row(level=HIGH),
        "four late polls": row(own={"durations": dict.fromkeys((2, 7, 12, 17), 0.3)}, level=UNDECIDED),
        "five of which the first is 30 s old": row(now=32, level=HIGH),
        "five that have aged": row(now=32.5, level=UNDECIDED),
        "five that are not much later": row(own={"durations": dict.fromkeys(FIVE_LATE, 0.21)}, level=NORMAL),
        "always late, on a distant node": row(own={"usual": 0.3}, level=HIGH),
        "two long ones in a short measurement": row(
            own={"durations": {0: 0.6, 3: 0.6}, "seconds": 5}, now=5, level=HIGH
        ),
        "one long one in a short measurement": row(own={"durations": {1: 1.4}, "seconds": 5}, now=5, level=UNDECIDED),
        "two that cover exactly a quarter of the time": row(
            own={"durations": {0: 0.625, 4: 0.5}, "seconds": 5}, now=5, level=HIGH
        ),
        "one freeze with many timeouts": row(own={"durations": dict.fromkeys(range(5, 20), TIMEOUT)}, level=UNDECIDED),
        "a freeze that lasts": row(own={"durations": dict.fromkeys(range(5, 30), TIMEOUT)}, level=NORMAL),
        "two freezes with timeouts": row(
            own={"durations": dict.fromkeys((*range(3, 9), *range(15, 21)), TIMEOUT)}, level=HIGH
        ),
        "the peers are late at the same time": row(peers=[{"durations": FIVE_LATE}] * 2, level=NORMAL),
        "one of two peers is late too": row(peers=[{"durations": FIVE_LATE}, {}], level=HIGH),
        "the peers are late a second before": row(
            peers=[{"durations": {second - 1: 0.3 for second in FIVE_LATE}}] * 2, level=NORMAL
        ),
        "the peers are late a second after": row(
            peers=[{"durations": {second + 1: 0.3 for second in FIVE_LATE}}] * 2, level=NORMAL
        ),
        "a peer was late long before": row(
            own={"durations": dict.fromkeys(range(10, 15), 0.3)},
            peers=[{"durations": {2: 0.9, 25: 0.9}}, {}],
            level=HIGH,
        ),
        "lost packets delay each member in turn": row(
            own={"durations": dict.fromkeys(range(10, 15), 0.3)},
            peers=[{"durations": {2: 0.9, 25: 0.9}}],
            level=UNDECIDED,
        ),
        "late three times as often as the peer": row(
            own={"durations": dict.fromkeys(range(10, 16), 0.3)}, peers=[{"durations": {2: 0.9, 25: 0.9}}], level=HIGH
        ),
        "no peer was polled during the delays": row(peers=[{"offset": 0.5}] * 2, level=NORMAL),
        "a slow link": row(own={"usual": 0.75}, peers=[{"usual": 0.3}] * 2, level=NORMAL),
        "behind zktui's reads on a slow link": row(
            own={"durations": FIVE_LATE, "transfers": [(second - 0.1, 0.4) for second in FIVE_LATE]},
            peers=[{"transfers": [(0.5, 0.4)]}] * 2,
            level=NORMAL,
        ),
        "between zktui's reads on a slow link": row(
            own={"durations": FIVE_LATE, "transfers": [(0.5, 0.4), (25.5, 0.4)]},
            peers=[{"transfers": [(0.5, 0.4)]}] * 2,
            level=HIGH,
        ),
        "while zktui exports znodes": row(own={"durations": FIVE_LATE, "requests": RequestCount(0, 0, own=None)}),
        "while it is not serving": row(own={"durations": FIVE_LATE, "mode": ServerMode.LOOKING}),
        "only this member is polled by exec": row(own={"durations": FIVE_LATE, "note": "bound to the pod's address"}),
        "the peers were never polled": row(peers=[{"seconds": 0}] * 2),
        "two polls": row(own={"seconds": 2}, now=2),
        "two polls, both late": row(own={"usual": 0.6, "seconds": 2}, now=2, level=UNDECIDED),
        "three polls": row(own={"seconds": 3}, now=3, level=NORMAL),
    },
    own={"durations": FIVE_LATE},
    peers=[{}, {}],
    now=30,
    level=None,
)
def test_pauses(own, peers, now, level):
    signal = assess_pauses(make_polls(**own), [make_polls(**peer) for peer in peers], now)
    assert (signal and signal.level) is level


QUICK = (0.25, 0)
"""A peer's poll within the member's first, which is sent at 0 s."""


def make_times(polls, transfers):
    times = RecentPolls()
    times.polls.extend(PollTime(*poll) for poll in polls)
    times.transfers.extend(PollTime(*transfer) for transfer in transfers)
    return times


@for_each(
    {
        "exactly the least delay": row(duration=MIN_DELAY, peer=[(0, 0)]),
        "the peer was asked at the same time": row(peer=[(-SIMULTANEOUS, 0)]),
        "the peer answered just before": row(peer=[(1 - SIMULTANEOUS, 0)]),
        "a slow poll of the peer ends the time before": row(
            peer=[(-SIMULTANEOUS - PEER_WINDOW - 0.5, 0.5), QUICK], is_late=False
        ),
        "a slow poll of the peer begins the time after": row(
            peer=[QUICK, (1 - SIMULTANEOUS + PEER_WINDOW, 0.5)], is_late=False
        ),
        "a read ends as the poll is sent": row(transfers=[(-1, 1)]),
        "a read begins as the poll is answered": row(transfers=[(1, 1)]),
        "behind a read, which never takes the peer long": row(transfers=[(0, 1)], peer_transfers=[(9, 0.1)]),
        "behind a read, which has taken the peer as long": row(
            transfers=[(0, 1)], peer_transfers=[(8, 0.1), (9, 0.9)], is_late=False
        ),
    },
    duration=1,
    peer=[QUICK],
    transfers=[],
    peer_transfers=[],
    is_late=True,
)
def test_one_poll(duration, peer, transfers, peer_transfers, is_late):
    member = make_times([(0, duration), (10, 0), (11, 0)], transfers)
    signal = assess_pauses(member, [make_times(peer, peer_transfers)], 12)
    assert signal.level is (UNDECIDED if is_late else NORMAL)
