"""Which rate two lists of connections give each client."""

from tests.tables import for_each, row
from tests.unit.core.load.replies import REFUSAL, lost, make_member, make_view, refused, srvr
from zktui.core.interfaces import Success
from zktui.core.load import clients
from zktui.core.load.clients import ClientMeter, count_connections
from zktui.core.load.history import LoadHistory
from zktui.core.zookeeper.metrics import ClientConnection

OWN_SESSION = 99


class Lister:
    def __init__(self, *replies):
        self.replies = list(replies)
        self.timeouts = []

    async def read_connections(self, _ensemble, _pod, timeout):
        self.timeouts.append(timeout)
        return self.replies.pop(0)


def cons(at, received):
    """Return a list of connections, from the count of each session."""
    return Success(tuple(ClientConnection(session, "10.0.0.7:4000", count) for session, count in received.items()), at)


def make_history(*entries):
    view = make_view(*entries)
    history = LoadHistory(view)
    history.update(view, 0)
    return history


@for_each(
    {
        "the busiest first": row([cons(0, {1: 10, 2: 10}), cons(2, {1: 10, 2: 50})], rates=[(2, 20), (1, 0)]),
        "pings do not change the order": row(
            [cons(0, {1: 0, 2: 0}), cons(4, {1: 1, 2: 2})], rates=[(1, 0.25), (2, 0.5)]
        ),
        "a new connection": row([cons(0, {}), cons(2, {1: 8})], rates=[(1, 4)]),
        "a count that was reset": row([cons(0, {1: 10}), cons(2, {1: 4})], rates=[]),
        "the same moment twice": row([cons(0, {1: 0}), cons(0, {1: 4})], rates=[]),
        "zktui's own session": row([cons(0, {}), cons(2, {OWN_SESSION: 8})], rates=[]),
        "one list": row([cons(0, {1: 10})]),
        "a lost list in between": row([cons(0, {1: 0}), lost(1), cons(2, {1: 4})]),
        "a lost list": row([cons(0, {1: 0}), lost(1)], errors={"zk-0": "timed out"}),
        "cons is not enabled": row([refused(0)], missing={"zk-0": REFUSAL}),
    },
    rates=None,
    missing={},
    errors={},
)
async def test_rates_of_clients(monkeypatch, case, rates, missing, errors):
    monkeypatch.setattr(clients, "is_own_session", lambda session: session == OWN_SESSION)
    history = make_history(srvr(0))
    meter = ClientMeter(Lister(*case))
    for _ in case:
        reading = await meter.read(history)

    assert (reading.clients and [(client.session, client.request_rate) for client in reading.clients]) == rates
    assert (reading.missing_sources, reading.errors) == (missing, errors)


async def test_restarted_member_is_not_compared_with_its_earlier_list():
    history = make_history(srvr(0))
    meter = ClientMeter(Lister(cons(0, {1: 0}), cons(2, {1: 4})))
    await meter.read(history)
    history.update(make_view(make_member(0, srvr(1), started=1)), 1)
    assert (await meter.read(history)).clients is None


async def test_longer_list_gets_more_time():
    history = make_history(*(srvr(0, connections=count) for count in (None, 1000, 10**6)))
    lister = Lister(lost(0), lost(0), lost(0))
    await ClientMeter(lister).read(history)
    assert lister.timeouts == [5, 10, 60]


@for_each({"all are known": ((3, 0, 4), 7), "one is unknown": ((3, None, 4), None)})
def test_connections_of_the_ensemble(case, expected):
    assert count_connections(make_history(*(srvr(0, connections=count) for count in case))) == expected
