"""How soon the UI and --plain name and clear each problem, what they stay silent on, and what they request."""

import pytest

from tests.tables import for_each, row
from tests.unit.readers.health.servers import Server, Servers, open_screen
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import ServerMode

BUSY_LIMIT = 27
IDLE_LIMIT = 147
"""The promised 30 s and 150 s, less the 3 s for which a front end holds a new problem back."""

FAULTS = {
    "slow disk": row(member="zk-0", fault={"fsync_time": 800}, code="slow-disk"),
    "pauses": row(member="zk-2", fault={"pause": 1.2}, code="member-pauses"),
    "short pauses": row(member="zk-2", fault={"pause": 0.5, "pause_period": 1.3}, code="member-pauses"),
    "refused clients": row(member="zk-0", fault={"refusal_rate": 0.5}, code="clients-refused"),
    "expiring sessions": row(member="zk-1", fault={"expiry_rate": 1}, code="sessions-expiring"),
    "file descriptors": row(member="zk-2", fault={"open_files": 851}, code="file-descriptors"),
    "missing znodes": row(member="zk-0", fault={"missing_znodes": 26}, code="data-differs"),
    "digest mismatches": row(member="zk-0", fault={"mismatches_per_write": 1}, code="digest-mismatch"),
}
BUSY_FAULTS = {
    "slow writes": row(member="zk-0", fault={"write_time": 150}, code="slow-requests"),
    "file descriptors of 3.4": row(member="zk-2", fault={"open_files": 900}, code="file-descriptors", old=True),
}


async def assert_named_and_cleared(servers, member, fault, code, limit, *, quiet_seconds, is_displayed=True):
    async with open_screen(servers, is_displayed=is_displayed) as screen:
        await screen.wait(quiet_seconds)
        assert not screen.seen

        servers.change(member, **fault)
        assert await screen.wait(limit, until=lambda: code in screen.codes)
        assert not await screen.wait(40, until=lambda: code not in screen.codes)
        assert member in screen.problems[0].message

        servers.change(member, **{name: getattr(Server(), name) for name in fault})
        assert await screen.wait(limit, until=lambda: not screen.codes)
        assert screen.seen == {code}


@pytest.mark.sweep(keep=10)
@for_each(FAULTS | BUSY_FAULTS, old=False)
@pytest.mark.parametrize("quiet_seconds", [31, 37])
async def test_problem_of_a_busy_ensemble_comes_and_goes_in_time(member, fault, code, old, quiet_seconds):
    servers = Servers(write_rate=20)
    if old:
        servers.change_all(version="3.4.14")
    await assert_named_and_cleared(servers, member, fault, code, BUSY_LIMIT, quiet_seconds=quiet_seconds)


async def test_ensemble_that_is_not_displayed_is_measured_too():
    fault = {"fsync_time": 800}
    servers = Servers(write_rate=20)
    await assert_named_and_cleared(servers, "zk-0", fault, "slow-disk", BUSY_LIMIT, quiet_seconds=9, is_displayed=False)


@pytest.mark.sweep(keep=4)
@for_each(FAULTS)
@pytest.mark.parametrize("has_mntr", [True, False], ids=["mntr", "AdminServer"])
async def test_problem_of_an_idle_ensemble_comes_and_goes_in_time(member, fault, code, has_mntr):
    servers = Servers(write_rate=0.04)
    servers.change_all(has_mntr=has_mntr)
    await assert_named_and_cleared(servers, member, fault, code, IDLE_LIMIT, quiet_seconds=14)


@for_each(
    {
        "one sync of two seconds": row(member="zk-0", totals={"fsync_time": 60_000}),
        "one slow batch of writes": row(member="zk-0", totals={"write_time": 60_000}),
        "one burst of refusals": row(member="zk-0", totals={"refused": 40}),
        "the mismatches of a SNAP sync": row(member="zk-0", totals={"mismatches": 300}),
        "nine expired sessions": row(member="zk-1", totals={"expired": 9}),
        "nine expired local sessions of a follower": row(member="zk-0", totals={"expired": 9}),
    }
)
async def test_single_event_is_no_problem(member, totals):
    servers = Servers(write_rate=20)
    async with open_screen(servers) as screen:
        await screen.wait(15)
        servers.by_name[member].totals.update(totals)
        await screen.wait(40)
    assert not screen.seen


async def test_mismatches_on_every_member_are_no_problem():
    servers = Servers(write_rate=20)
    servers.change_all(mismatches_per_write=1)
    async with open_screen(servers) as screen:
        await screen.wait(40)
    assert not screen.seen


async def test_one_long_freeze_and_a_slow_link_are_no_pauses():
    servers = Servers(write_rate=20)
    async with open_screen(servers) as screen:
        await screen.wait(20)
        servers.change("zk-0", pause=100, pause_period=100)
        await screen.wait(10)
        servers.change("zk-0", pause=0)
        await screen.wait(20)
        servers.round_trip = 0.8
        await screen.wait(30)
    assert "member-pauses" not in screen.seen


@for_each(
    {
        "the polls bring mntr": row(sources={}, reads=0),
        "only the AdminServer has the counters": row(sources={"has_mntr": False}, reads=3 * 3),
        "only srvr is allowed": row(sources={"has_mntr": False, "has_admin_server": False}, reads=3),
    }
)
async def test_requests_to_an_idle_ensemble_in_three_minutes(sources, reads):
    servers = Servers()
    servers.change_all(**sources)
    async with open_screen(servers) as screen:
        await screen.wait(180)
    assert not screen.seen
    assert dict(servers.requests) == ({"mntr": reads} if reads else {})


async def test_undecided_signal_of_an_idle_ensemble_is_read_often_only_briefly():
    servers = Servers(write_rate=0.02)
    async with open_screen(servers) as screen:
        await screen.wait(20)
        servers.by_name["zk-0"].totals.update(fsync_time=900)
        await screen.wait(75)
        assert 3 <= servers.requests["mntr"] <= 3 * 6
    assert not screen.seen


async def test_growing_tree_is_compared_every_ten_seconds_at_most():
    servers = Servers(write_rate=900)
    servers.create_share = 1
    servers.change("zk-0", pause=0.01, pause_period=0.01)
    async with open_screen(servers) as screen:
        await screen.wait(60)
    assert not screen.seen
    assert 4 <= servers.requests["srvr"] <= 4 * 7


@for_each(
    {
        "with mismatches": row(mismatches=1, code="data-differs"),
        "without mismatches": row(mismatches=0, code="data-may-differ"),
    }
)
async def test_difference_under_constant_writes(mismatches, code):
    servers = Servers(write_rate=900)
    servers.create_share = 1
    servers.change("zk-0", missing_znodes=40, mismatches_per_write=mismatches)
    async with open_screen(servers) as screen:
        assert await screen.wait(BUSY_LIMIT, until=lambda: screen.codes == [code])
        assert not await screen.wait(45, until=lambda: screen.codes != [code])

        servers.change("zk-0", missing_znodes=0, mismatches_per_write=0)
        servers.create_share = 0
        assert await screen.wait(BUSY_LIMIT, until=lambda: not screen.codes)


@for_each(
    {
        "the member that differs": row(ordinal=0, is_cleared=True),
        "the leader": row(ordinal=1, is_cleared=True),
        "a third member": row(ordinal=2, is_cleared=False),
    }
)
async def test_writes_do_not_hide_a_proven_difference_until_a_member_is_replaced(ordinal, is_cleared):
    servers = Servers()
    servers.change("zk-0", missing_znodes=1)
    async with open_screen(servers) as screen:
        assert await screen.wait(5, until=lambda: screen.codes == ["data-differs"])
        servers.write_rate = 5000
        servers.create_share = 1
        assert not await screen.wait(25, until=lambda: not screen.codes)

        start_times = (("kubernetes-zookeeper", servers.timestamp),)
        pod = servers.world.make_pod(ordinal, f"node-{ordinal + 1}", start_times=start_times)
        servers.world.upsert(SourceKind.PODS, pod)
        assert await screen.wait(2, until=lambda: not screen.codes) is is_cleared


@for_each(
    {
        "a pod at the limit": row(clients={"10.9.0.7": 60, "10.9.0.8": 59}, named="from pod shop/cart-7,"),
        "an address without a pod": row(clients={"10.9.0.8": 60}, named="from 10.9.0.8,"),
        "an IPv6 address": row(clients={"fd00:0:0:0:0:0:0:8": 60}, named="from fd00:0:0:0:0:0:0:8,"),
        "a pod below the limit": row(clients={"10.9.0.7": 59}),
        "a sidecar proxy": row(clients={"127.0.0.6": 60}),
        "IPv6 loopback": row(clients={"[0:0:0:0:0:0:0:1]": 60}),
        "no limit": row(clients={"10.9.0.7": 60}, limit=0),
        "the most connections that are listed": row(clients={"10.9.0.7": 5000}, named="from pod shop/cart-7,"),
        "too many connections to list": row(clients={"10.9.0.7": 5001}),
        "cons is not enabled": row(clients={"10.9.0.7": 60}, has_cons=False),
    },
    has_cons=True,
    named="connections:",
    limit=60,
)
async def test_refused_client_is_named_only_at_its_limit(clients, limit, has_cons, named):
    servers = Servers(write_rate=5)
    servers.connection_limit = limit
    servers.change("zk-0", refusal_rate=2, clients=clients, has_cons=has_cons)
    async with open_screen(servers) as screen:
        await screen.wait(25)
    (problem,) = screen.problems
    assert named in problem.message
    assert servers.requests["cons"] <= 2


async def test_signals_start_again_after_an_election():
    servers = Servers(write_rate=20)
    servers.change("zk-0", fsync_time=800)
    async with open_screen(servers) as screen:
        assert await screen.wait(BUSY_LIMIT, until=lambda: screen.codes == ["slow-disk"])
        servers.change("zk-0", mode=ServerMode.LOOKING)
        await screen.wait(2)
        servers.change("zk-0", mode=ServerMode.FOLLOWER, fsync_time=2)
        await screen.wait(2)
        assert not await screen.wait(20, until=lambda: screen.codes)
