"""What one measurement finds for `check`, `incident` and a review, and how long it takes."""

import random

import pytest

from tests.tables import for_each, row
from tests.unit.readers.health.servers import Servers
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.zookeeper.data_comparison import DataVerdict
from zktui.core.zookeeper.types import ServerMode
from zktui.readers.health.data_reader import DataReader


@for_each(
    {
        "no clients": row(clients={}, seconds=0, readings=1),
        "idle clients": row(seconds=1, readings=1),
        "a few writes each second": row(write_rate=5, seconds=2, readings=2),
        "reads": row(read_rate=500, seconds=2, readings=2),
        "a refusal long ago": row(clients={}, refused=1, seconds=2, readings=2),
    },
    clients={"10.9.0.1": 1},
    write_rate=0,
    read_rate=0,
    refused=0,
)
async def test_healthy_ensemble_is_read_only_as_long_as_needed(
    clients, write_rate, read_rate, refused, seconds, readings
):
    servers = Servers(write_rate)
    servers.read_rate = read_rate
    servers.change_all(clients=clients)
    servers.by_name["zk-0"].totals.update(refused=refused)
    assert await servers.measure() == ()
    assert (round(servers.seconds), servers.requests["mntr"]) == (seconds, 3 * readings)
    assert servers.health.data.verdict is DataVerdict.AGREES


async def test_clients_of_one_member_are_watched_for_a_second():
    servers = Servers()
    servers.change_all(clients={})
    servers.change("zk-2", clients={"10.9.0.1": 1})
    await servers.measure()
    assert round(servers.seconds) == 1


async def test_request_that_is_outstanding_once_is_worth_a_second_reading():
    servers = Servers()
    servers.clock.call_later(0.011, lambda: servers.change("zk-0", outstanding=1))
    servers.clock.call_later(0.1, lambda: servers.change("zk-0", outstanding=0))
    assert await servers.measure() == ()
    assert servers.requests["mntr"] == 3 * 2


async def test_server_without_counters_is_asked_for_them_once():
    servers = Servers(write_rate=10)
    servers.change_all(has_mntr=False, has_admin_server=False)
    await servers.measure()
    assert servers.requests["mntr"] == 3


@for_each(
    {
        "slow disk": row(fault={"fsync_time": 105}, codes=["slow-disk"]),
        "disk just under the threshold": row(fault={"fsync_time": 90}, codes=[]),
        "slow writes": row(fault={"write_time": 120}, codes=["slow-requests"]),
        "slow reads": row(fault={"read_time": 120}, codes=["slow-requests"]),
        "pauses": row(fault={"pause": 1.2}, codes=["member-pauses"]),
        "refusals": row(fault={"refusal_rate": 1}, codes=["clients-refused"]),
        "mismatches": row(fault={"mismatches_per_write": 1}, codes=["digest-mismatch"]),
        "missing znodes": row(fault={"missing_znodes": 3, "mismatches_per_write": 1}, codes=["data-differs"]),
        "85% of the descriptors": row(fault={"open_files": 850}, codes=[]),
        "more descriptors": row(fault={"open_files": 851}, codes=["file-descriptors"]),
        "only srvr": row(fault={"has_mntr": False, "has_admin_server": False, "fsync_time": 900}, codes=[]),
        "ZooKeeper 3.4": row(fault={"version": "3.4.14", "missing_znodes": 1}, codes=[]),
    }
)
async def test_busy_ensemble_is_judged_within_five_seconds(fault, codes):
    servers = Servers(write_rate=10)
    servers.read_rate = 100
    servers.change("zk-0", **fault)
    assert [problem.code for problem in await servers.measure()] == codes
    assert servers.seconds <= 5


@pytest.mark.parametrize("has_cons", [True, False])
async def test_refused_client_is_named_if_the_member_lists_its_clients(has_cons):
    servers = Servers()
    servers.change("zk-2", refusal_rate=1, clients={"10.9.0.7": 60}, has_cons=has_cons)
    servers.by_name["zk-2"].totals.update(refused=9)
    (problem,) = await servers.measure()
    assert (problem.subject, "shop/cart-7" in problem.message, servers.requests["cons"]) == ("zk-2", has_cons, 1)


@pytest.mark.parametrize("seed", range(10))
async def test_pause_that_leaves_time_for_only_two_polls_prolongs_the_measurement(seed):
    random.seed(seed)
    servers = Servers(write_rate=10)
    servers.change("zk-0", pause=1.2)
    await servers.sleep_until(1.8)
    assert [problem.code for problem in await servers.measure()] == ["member-pauses"]


async def test_frozen_member_delays_the_measurement_only_to_its_limit():
    servers = Servers(write_rate=10)
    servers.change("zk-0", pause=100, pause_period=100)
    await servers.measure()
    assert servers.seconds <= 5


@for_each(
    {
        "one slow disk of three delays no write": row(faults={"zk-0": {"fsync_time": 800}}, cause=None),
        "two slow disks": row(faults={"zk-0": {"fsync_time": 800}, "zk-1": {"fsync_time": 800}}, cause="zk-0"),
        "a slow disk beside a member that is down": row(
            faults={"zk-0": {"fsync_time": 800}, "zk-2": {"mode": ServerMode.LOOKING}}, cause="zk-0"
        ),
        "slow reads beside two slow disks": row(
            faults={"zk-0": {"fsync_time": 800}, "zk-1": {"fsync_time": 800}}, symptom="read_time", cause=None
        ),
        "a leader that pauses": row(faults={"zk-1": {"pause": 1.2}}, cause="zk-1"),
        "one follower of two pauses": row(faults={"zk-0": {"pause": 1.2}}, cause=None),
        "only the follower that pauses is slow": row(faults={"zk-0": {"pause": 1.2}}, slow=["zk-0"], cause="zk-0"),
        "a follower pauses beside a member that is down": row(
            faults={"zk-0": {"pause": 1.2}, "zk-2": {"mode": ServerMode.LOOKING}}, cause="zk-0"
        ),
    },
    symptom="write_time",
    slow=["zk-0", "zk-1"],
)
async def test_slow_requests_are_one_problem_with_a_cause_only_if_they_wait_for_it(faults, symptom, slow, cause):
    servers = Servers(write_rate=10)
    servers.read_rate = 100
    for name in slow:
        servers.change(name, **{symptom: 900})
    for name, fault in faults.items():
        servers.change(name, **fault)

    problems = drop_repetitions(await servers.measure())
    (problem,) = (problem for problem in problems if problem.code == "slow-requests")
    assert problem.subject == (cause or "zk")
    assert [other for other in problems if other.subject == cause] == ([problem] if cause else [])
    assert all(name in problem.figure for name in slow)


async def test_stalled_requests_are_a_problem():
    servers = Servers()
    servers.change("zk-0", outstanding=7)
    (problem,) = await servers.measure()
    assert (problem.code, problem.figure) == ("slow-requests", "7 outstanding on zk-0")


@for_each(
    {
        "equal counts need no request": row(fault={}, verdict=DataVerdict.AGREES, seconds=0, polls=0),
        "a growing tree needs one round": row(fault={}, write_rate=900, verdict=DataVerdict.AGREES, seconds=0, polls=4),
        "a difference at equal zxids": row(fault={"missing_znodes": 1}, seconds=2, polls=12),
        "a difference under writes, with mismatches": row(
            fault={"missing_znodes": 40, "mismatches_per_write": 1}, write_rate=900, seconds=range(7, 22), polls=80
        ),
        "a difference under writes alone": row(
            fault={"missing_znodes": 40}, write_rate=900, verdict=DataVerdict.SUSPECT, seconds=range(28, 31)
        ),
        "a member that lags is left out": row(
            fault={"missing_znodes": 9, "lag": 9}, verdict=DataVerdict.UNDECIDED, seconds=1, polls=20
        ),
    },
    write_rate=0,
    verdict=DataVerdict.DIFFERS,
    polls=None,
)
async def test_comparison_goes_on_only_while_it_disagrees(fault, write_rate, verdict, seconds, polls):
    servers = Servers(write_rate)
    servers.create_share = 1
    servers.change("zk-0", **fault)
    view = await servers.read_view()

    comparison = await servers.run(DataReader(servers, servers.clock, view.ensemble).compare(view.members))
    assert (comparison.verdict, comparison.is_open) == (verdict, False)
    assert round(servers.clock.now()) in (seconds if isinstance(seconds, range) else [seconds])
    assert polls in (None, servers.requests["srvr"])
    assert bool(servers.requests["mntr"]) is bool(write_rate and fault)
