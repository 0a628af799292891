"""When late polls show that a member pauses, and not the link or zktui's own requests."""

from tests.tables import for_each, row
from tests.unit.core.builders import make_pod
from zktui.core.health.model import SignalLevel
from zktui.core.health.pauses import assess_pauses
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
        "five that have aged": row(now=32.5, level=UNDECIDED),
        "five that are not much later": row(own={"durations": dict.fromkeys(FIVE_LATE, 0.21)}, level=NORMAL),
        "always late, on a distant node": row(own={"usual": 0.3}, level=HIGH),
        "two long ones in a short measurement": row(
            own={"durations": {0: 0.6, 3: 0.6}, "seconds": 5}, now=5, level=HIGH
        ),
        "one long one in a short measurement": row(own={"durations": {1: 1.4}, "seconds": 5}, now=5, level=UNDECIDED),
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
