"""Which rate two lists of connections give each client, and which requests they leave unexplained."""

from typing import NamedTuple

import pytest

from tests.tables import for_each, row
from tests.unit.core.load.replies import REFUSAL, looking, lost, make_member, make_view, refused, srvr
from zktui.core.interfaces import Success
from zktui.core.load.history import LoadHistory
from zktui.core.load.model import ClientLoad, UnlistedLoad
from zktui.core.zookeeper.metrics import ClientConnection
from zktui.readers.load import clients
from zktui.readers.load.clients import ClientMeter, count_connections

OWN_SESSION = 99
FIRST = frozenset({"zk-0"})
QUERY = ClientConnection(None, "127.0.0.1:4000")


class Answer(NamedTuple):
    report: object
    listing: object


class Lister:
    def __init__(self, *answers):
        self.answers = list(answers)
        self.timeouts = []

    async def poll(self, _ensemble, _pod, detail):
        assert not detail
        return self.answers[0].report

    async def read_connections(self, _ensemble, _pod, timeout):
        self.timeouts.append(timeout)
        return self.answers.pop(0).listing


def cons(at, received, *others, total=0, own=0, counted=0):
    """Return a member's answers. Session N connects from 10.0.0.N, and `total` and `counted` are from `srvr`."""
    connections = [ClientConnection(session, f"10.0.0.{session}:4000", count) for session, count in received.items()]
    return Answer(srvr(at, total, own=own, connections=counted), Success((*connections, *others), at))


def failure(reply):
    return Answer(srvr(reply.at), reply)


def make_history(*entries):
    view = make_view(*entries)
    history = LoadHistory(view)
    history.update(view, 0)
    return history


async def read_all(answers, member_count=1):
    history = make_history(*[srvr(0)] * member_count)
    lister = Lister(*answers)
    meter = ClientMeter(lister)
    while lister.answers:
        reading = await meter.read(history)
    return reading


@pytest.fixture(autouse=True)
def _own_session(monkeypatch):
    monkeypatch.setattr(clients, "is_own_session", lambda session: session == OWN_SESSION)


@for_each(
    {
        "two clients": row([cons(0, {1: 10, 2: 10}), cons(2, {1: 10, 2: 50})], rates={1: 0, 2: 20}),
        "a new connection": row([cons(0, {}), cons(2, {1: 8})], rates={1: 4}),
        "one that the earlier list omitted": row([cons(0, {}, counted=1), cons(2, {1: 9000})], rates={1: 0}),
        "a count that was reset": row([cons(0, {1: 10}), cons(2, {1: 4})], rates={1: 0}),
        "zktui's own session and query": row([cons(0, {}), cons(2, {OWN_SESSION: 8}, QUERY)], rates={}),
        "the same moment twice": row([cons(0, {1: 0}), cons(0, {1: 4})]),
        "one list": row([cons(0, {1: 10})]),
        "a lost list in between": row([cons(0, {1: 0}), failure(lost(1)), cons(2, {1: 4})]),
        "a lost list": row([cons(0, {1: 0}), failure(lost(1))], errors={"zk-0": "timed out"}),
        "cons is not enabled": row([failure(refused(0))], missing={"zk-0": REFUSAL}),
    },
    rates=None,
    missing={},
    errors={},
)
async def test_rates_of_clients(case, rates, missing, errors):
    reading = await read_all(case)
    if rates is None:
        assert reading.clients is None
    else:
        assert {client.busiest_session: client.request_rate for client in reading.clients} == rates
    assert (reading.missing_sources, reading.errors) == (missing, errors)


async def test_connections_of_one_address_are_summed_over_the_members():
    idle = ClientConnection(8, "10.0.0.1:4001", 2)
    without_session = ClientConnection(None, "10.0.0.1:4002")
    reading = await read_all([cons(0, {}), cons(0, {}), cons(2, {1: 20}), cons(2, {}, idle, without_session)], 2)
    assert reading.clients == [ClientLoad("10.0.0.1", 11, 3, frozenset({"zk-0", "zk-1"}), busiest_session=1)]


@for_each(
    {
        "short sessions": row(cons(2, {1: 20}, total=100), expected=UnlistedLoad(40, FIRST, may_use_tls=False)),
        "ten a second": row(cons(2, {1: 0}, total=20)),
        "eleven a second": row(cons(2, {1: 0}, total=22), expected=UnlistedLoad(11, FIRST, may_use_tls=False)),
        "a fifth": row(cons(2, {1: 800}, total=1000)),
        "more than a fifth": row(cons(2, {1: 798}, total=1000), expected=UnlistedLoad(101, FIRST, may_use_tls=False)),
        "zktui's own requests": row(cons(2, {1: 0}, total=1000, own=990)),
        "an unknown number of those": row(cons(2, {1: 0}, total=1000, own=None)),
        "no reply to srvr": row(Answer(looking(2), cons(2, {1: 0}).listing)),
    },
    expected=None,
)
async def test_unlisted_requests(case, expected):
    assert (await read_all([cons(0, {1: 0}), case])).unlisted == expected


async def test_unlisted_requests_name_only_the_member_that_gets_them():
    reading = await read_all([cons(0, {}), cons(0, {}), cons(2, {}, total=100), cons(2, {}, total=2)], 2)
    assert reading.unlisted == UnlistedLoad(51, FIRST, may_use_tls=False)


@for_each(
    {
        "both lists lack one": row(
            [cons(0, {1: 0}, QUERY, counted=2), cons(2, {1: 0}, QUERY, counted=2, total=100)], omitted=1, tls=True
        ),
        "one list lacks one": row([cons(0, {}), cons(2, {}, counted=1, total=100)]),
        "sessions come and go": row([cons(0, {1: 0}, counted=2), cons(2, {2: 0}, counted=2, total=100)], tls=True),
        "another zktui waits with a connection": row(
            [cons(0, {}, QUERY, QUERY, counted=1), cons(2, {}, QUERY, QUERY, counted=1, total=100)], tls=True
        ),
    },
    omitted=0,
    tls=False,
)
async def test_connections_that_cons_omits(case, omitted, tls):
    reading = await read_all(case)
    assert (reading.omitted_connections, reading.unlisted.may_use_tls) == (omitted, tls)


async def test_restarted_member_is_not_compared_with_its_earlier_list():
    history = make_history(srvr(0))
    meter = ClientMeter(Lister(cons(0, {1: 0}), cons(2, {1: 4})))
    await meter.read(history)
    history.update(make_view(make_member(0, srvr(1), started=1)), 1)
    assert (await meter.read(history)).clients is None


async def test_longer_list_gets_more_time():
    history = make_history(*(srvr(0, connections=count) for count in (None, 1000, 10**6)))
    lister = Lister(*[failure(lost(0))] * 3)
    await ClientMeter(lister).read(history)
    assert lister.timeouts == [5, 10, 60]


@for_each({"all are known": ((3, 0, 4), 7), "one is unknown": ((3, None, 4), None)})
def test_connections_of_the_ensemble(case, expected):
    assert count_connections(make_history(*(srvr(0, connections=count) for count in case))) == expected
