"""Which of the probe's failures are the ensemble's, and which only interrupt the measurement."""

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from zktui.clients.zookeeper.client_probe import _Failure, _FailureKind, _SessionStats

DISCONNECTED, NO_TUNNEL, EXPIRED, NOT_SERVING = _FailureKind
REPLY = "reply"
SUSPENDED = "suspended for 30 s"
API_OUTAGE = [NO_TUNNEL] * 10


@for_each(
    {
        "API server restarts": row([REPLY, DISCONNECTED, *API_OUTAGE, EXPIRED, REPLY], unmeasured=13),
        "API server is still down": row([REPLY, DISCONNECTED, *API_OUTAGE], unmeasured=11),
        "one node is down": row([REPLY, DISCONNECTED, NO_TUNNEL, REPLY], failures=2, gap=3),
        "two nodes are down, and the quorum with them": row(
            [REPLY, *[NO_TUNNEL, NO_TUNNEL, NOT_SERVING] * 2, EXPIRED, REPLY], failures=7, gap=8, expired=1
        ),
        "outage begins before the API server's": row(
            [REPLY, DISCONNECTED, NOT_SERVING, *API_OUTAGE, REPLY], failures=2, gap=2, unmeasured=11
        ),
        "outage outlasts the API server's": row(
            [REPLY, *API_OUTAGE, NOT_SERVING, NOT_SERVING, REPLY], failures=2, gap=2, unmeasured=11
        ),
        "no tunnel has ever worked": row(API_OUTAGE, failures=10, gap=8),
        "session expires while zktui is suspended": row(
            [REPLY, SUSPENDED, DISCONNECTED, EXPIRED, REPLY], unmeasured=33
        ),
        "member stops after a suspension": row([REPLY, SUSPENDED, REPLY, DISCONNECTED, REPLY], failures=1, gap=2),
    },
    failures=0,
    gap=0,
    expired=0,
    unmeasured=0,
)
def test_operations_of_one_second_each(case, failures, gap, expired, unmeasured):
    clock = FakeClock(100.0)
    stats = _SessionStats(clock, "zk-0")
    for event in case:
        started_at = clock.now()
        clock.time += 30 if event == SUSPENDED else 1
        if event == SUSPENDED:
            stats.record_stall(30)
        elif event == REPLY:
            stats.record_success("zk-0", clock.now(), latency=0.0)
        else:
            stats.record_failure(_Failure(event, "failed"), started_at, member_count=3)

    assert (stats.failures, stats.expired) == (failures, expired)
    assert (stats.get_longest_gap(), stats.unmeasured) == (gap, unmeasured)
    assert bool(stats.list_gaps()) == bool(gap)
