"""Tests of how the servers' counters add up, including random histories that a model of the ensemble judges."""

import random

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from zktui.core.zookeeper.own_sessions import AbandonedSession
from zktui.core.zookeeper.types import MemberReport, ServerMode, Zxid
from zktui.safety.monitor.expiry_ledger import ExpiryLedger


class Servers:
    """Three servers with a tick of 2 s, whose counters a ledger reads once a second."""

    def __init__(self, *counters: int) -> None:
        self.ledger = ExpiryLedger(replace(make_ensemble(), tick_time=2000))
        self.pods = [make_pod(f"zk-{n}", started=0.0) for n in range(3)]
        self.counters = list(counters or (0, 0, 0))
        self.leader, self.epoch, self.now = 0, 1, 100.0
        self.stopped, self.unreadable, self.abandoned = set(), set(), {}

    def run(self, seconds: int = 1) -> None:
        for _ in range(seconds):
            self.now += 1
            leader = MemberReport(self.pods[self.leader].key, self.now, ServerMode.LEADER, Zxid(self.epoch << 32))
            self.ledger.observe(self.pods, leader, self.stopped, self.now)
            self.ledger.record_abandoned(self.abandoned)
            for index in set(range(3)) - self.unreadable:
                server = self.ledger.servers[self.pods[index].uid]
                self.ledger.record_counter(server, self.counters[index], self.now, self.now)

    def elect(self) -> None:
        self.leader, self.epoch = (self.leader + 1) % 3, self.epoch + 1

    def restart(self, index: int, *, evicted: bool) -> None:
        """Evict the member, or else let its container crash."""
        old = self.pods[index]
        self.stopped |= {old.uid} if evicted else set()
        self.pods[index] = make_pod(old.name, uid=f"{old.uid}+" if evicted else old.uid, started=self.now)
        self.counters[index] = 0
        if index == self.leader:
            self.elect()

    def abandon(self, session: int, seconds_ago: float = 0.0) -> None:
        self.abandoned[session] = AbandonedSession("uid-zk-1", self.now - seconds_ago)

    @property
    def result(self) -> tuple[int, bool]:
        return self.ledger.expired, self.ledger.is_partial(self.now)


@pytest.mark.parametrize("seed", range(40))
def test_total_is_the_truth_or_says_that_it_is_a_lower_bound(seed: int) -> None:
    rng = random.Random(seed)
    servers, truth, is_clean = Servers(*(rng.randrange(1000) for _ in range(3))), 0, seed % 2 == 0
    servers.run()
    for _ in range(60):
        expired = rng.choice((0, 0, 1, 7))
        servers.counters[servers.leader] += expired
        truth += expired
        if not is_clean and rng.random() < 0.03:
            servers.restart(rng.randrange(3), evicted=False)
        servers.run()
        if rng.random() < 0.1:
            servers.restart(rng.randrange(3), evicted=True)
        elif rng.random() < 0.1:
            servers.elect()
        servers.run()
        total, is_partial = servers.result
        assert total == truth or (total < truth and is_partial)
        assert not (is_clean and is_partial)


def test_decrease_is_a_reset() -> None:
    servers = Servers(50, 0, 0)
    for value in (50, 53, 2, 3):
        servers.counters[0] = value
        servers.run()
    assert servers.result == (6, True)


def test_new_container_counts_from_zero_however_late_it_is_read() -> None:
    servers = Servers(1, 1, 1)
    servers.run()
    servers.restart(1, evicted=False)
    servers.unreadable, servers.counters[1] = {1}, 4
    servers.elect()
    servers.run(20)
    assert servers.result == (0, True)
    servers.unreadable = set()
    servers.run()
    assert servers.result == (4, False)


def test_followers_alone_are_no_source_and_a_late_first_read_is_partial() -> None:
    servers = Servers(9, 0, 0)
    servers.unreadable = {0}
    servers.run(20)
    assert not servers.ledger.has_source
    servers.unreadable = set()
    servers.run()
    assert servers.ledger.has_source and servers.result == (0, True)


def test_evicted_leader_that_could_not_be_read_before_makes_the_total_partial() -> None:
    servers = Servers()
    servers.run()
    servers.unreadable = {0}
    servers.run(10)
    servers.restart(0, evicted=True)
    servers.run()
    assert servers.result == (0, True)


@pytest.mark.parametrize(("max_timeout", "seconds"), [(None, 44), (120_000, 124)])
def test_sessions_can_expire_for_the_longest_timeout_after_an_election(max_timeout: int | None, seconds: int) -> None:
    servers = Servers()
    servers.ledger.ensemble = replace(servers.ledger.ensemble, max_session_timeout=max_timeout)
    servers.run()
    assert not servers.ledger.is_pending(servers.now)
    servers.elect()
    servers.run(seconds)
    assert servers.ledger.is_pending(servers.now)
    servers.run()
    assert not servers.ledger.is_pending(servers.now)


def test_own_abandoned_session_is_left_out_once() -> None:
    servers = Servers()
    servers.run()
    servers.abandon(1)
    totals = []
    for seconds in (2, 13, 2):  # too early to be zktui's, zktui's, and one more
        servers.run(seconds - 1)
        servers.counters[0] += 1
        servers.run()
        totals.append(servers.ledger.expired)
    assert totals == [1, 1, 2]


def test_election_postpones_the_expiry_of_an_own_session() -> None:
    servers = Servers()
    servers.abandon(1)
    servers.run(14)
    servers.elect()
    servers.run(15)
    servers.counters[1] += 1
    servers.run()
    assert servers.ledger.expired == 0


def test_own_session_that_was_resumed_or_expired_long_ago_hides_no_expiry() -> None:
    servers = Servers()
    servers.abandon(1, seconds_ago=3600)
    servers.abandon(2)
    servers.run(8)
    servers.elect()
    servers.counters[1] += 2
    servers.run()
    assert servers.ledger.expired == 1
    del servers.abandoned[2]
    servers.run()
    assert servers.ledger.expired == 2


@pytest.mark.parametrize(("after", "maybe_own"), [(2, 0), (16, 1), (25, 1), (40, 0)])
def test_expiry_after_a_request_without_a_reply_is_counted_and_may_be_zktuis(after: int, maybe_own: int) -> None:
    servers = Servers()
    servers.run()
    requests = [AbandonedSession(uid, servers.now) for uid in ("uid-zk-1", "another-ensemble")]
    servers.ledger.record_unconfirmed(requests)
    servers.run(after)
    servers.counters[0] += 2
    servers.run()
    assert (servers.ledger.expired, servers.ledger.maybe_own) == (2, maybe_own)


@pytest.mark.parametrize("is_loss_noticed_first", [True, False])
def test_own_session_that_expired_during_a_suspension_is_left_out_once(is_loss_noticed_first: bool) -> None:
    servers = Servers()
    servers.run()
    silent = AbandonedSession("uid-zk-1", servers.now, confirmed_at=servers.now)
    servers.now += 60
    lost = silent._replace(at=servers.now)

    servers.counters[0] += 3
    servers.abandoned[1] = lost if is_loss_noticed_first else silent
    servers.run()
    assert servers.ledger.expired == 2

    servers.abandoned[1] = lost
    servers.run(14)
    servers.counters[0] += 1
    servers.run()
    assert servers.ledger.expired == 3
