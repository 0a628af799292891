"""Tests for finding a cause that retrying clients have pushed out of a log's last lines."""

import asyncio
import math

import pytest
from msgspec.structs import replace

from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.readers.failures import log_digest
from zktui.readers.failures.log_digest import TAIL_LINES, DigestCache
from zktui.readers.failures.log_quotes import QuoteReader
from zktui.util.text import parse_timestamp

NOW = 1_800_000_000.0
POD = Pod("default", "zk-0", "uid", phase="Running", start_times=(("zk", NOW - 9000),))
FRAMES = "\n\tat org.apache.zookeeper.server.NIOServerCnxnFactory$IOWorkRequest.doWork(NIOServerCnxnFactory.java:5)" * 7
NIO_CLIENT = f"WARN Close of session 0x0\njava.io.IOException: ZooKeeperServer not running{FRAMES}"
NETTY_CLIENT = f"WARN Closing connection to /10.0.0.1:4\njava.io.IOException: ZK down{FRAMES}"
CAUSE_LINES = ("Cannot open channel to 2", "java.net.UnknownHostException: zk-1")
CAUSE = "WARN " + "\n".join(CAUSE_LINES) + FRAMES


class FloodedLog:
    """Serves events, by their age in seconds, among those of `rate` clients a second."""

    def __init__(self, events, *, rate=10, seconds=80, client=NIO_CLIENT):
        clients = [(number / rate, client) for number in range(rate * seconds)]
        self.lines = []
        for age, event in sorted([*events.items(), *clients], reverse=True):
            stamp = format_log_stamp(NOW - age)
            self.lines += [LogLine("zk-0", "uid", stamp, t) for t in f"2027-01-15 08:00:00,000 {event}".split("\n")]
        self.now = NOW
        self.sent = 0
        self.stalls_after = math.inf

    async def read(self, pod, container, log_range):
        since = format_log_stamp(parse_timestamp(log_range.since) or 0)
        until = format_log_stamp(self.now)
        lines = [line for line in self.lines if since <= line.stamp <= until][-log_range.tail :]
        for offset in range(0, len(lines), 250):
            if self.sent >= self.stalls_after:
                await asyncio.Event().wait()
            batch = tuple(lines[offset : offset + 250])
            self.sent += len(batch)
            yield LogBatch(batch, None)
        yield LogBatch((), None, "end", complete=True)


async def read_lines(log, pod=POD, *, skew=0, time_limit=600, digests=None):
    deadline = asyncio.get_running_loop().time() + time_limit
    reader = QuoteReader(log, pod, "zk", log.now + skew, deadline=deadline, digests=digests)
    quote = await reader.read_quote(is_electing=bool(pod.start_times))
    return quote.lines if quote else None


@pytest.mark.parametrize("pod", [POD, replace(POD, ready=True), replace(POD, start_times=())])
@pytest.mark.parametrize("skew", [-20_000, 0, 20_000])
@pytest.mark.parametrize("age", [2, 55])
async def test_cause_is_found_whatever_the_local_clock_says(pod, skew, age):
    assert await read_lines(FloodedLog({age: CAUSE}, rate=5), pod, skew=skew) == CAUSE_LINES


@pytest.mark.slow
@pytest.mark.parametrize(
    "client", [NIO_CLIENT, NETTY_CLIENT, "WARN Too many connections"], ids=["nio", "netty", "other"]
)
async def test_cause_is_found_behind_a_hundred_clients_a_second(client):
    assert await read_lines(FloodedLog({59: CAUSE}, rate=100, client=client)) == CAUSE_LINES


async def test_error_that_was_logged_once_is_found_minutes_later():
    assert await read_lines(FloodedLog({400: "ERROR Broken"})) == ("Broken",)


async def test_cause_at_the_start_of_the_tail_stays_whole():
    for age in (10.95, 11.05, 11.15):
        assert await read_lines(FloodedLog({age: CAUSE}, seconds=20)) == CAUSE_LINES


@pytest.mark.parametrize(
    "events",
    [
        pytest.param({20: "INFO LOOKING", 19: CAUSE}, id="short election"),
        pytest.param({60: CAUSE, 50: "INFO Getting a snapshot from leader"}, id="long sync"),
        pytest.param({60: CAUSE, 50: "INFO Established session 0x1", 20: "INFO LOOKING"}, id="served since"),
    ],
)
async def test_healthy_server_is_not_quoted(events):
    assert await read_lines(FloodedLog(events, seconds=20)) is None


@pytest.mark.parametrize("event", [CAUSE, "INFO Starting quorum peer"], ids=["cause", "start"])
async def test_nothing_more_is_read_if_the_tail_suffices(event):
    log = FloodedLog({2: event})
    await read_lines(log)
    assert log.sent == TAIL_LINES


async def test_stalled_read_keeps_the_quote_of_the_tail_and_is_continued():
    log = FloodedLog({30: CAUSE, 2: "INFO Waiting"})
    digests = DigestCache()
    log.stalls_after = 3000
    assert await read_lines(log, time_limit=0.6, digests=digests) == ("Waiting",)
    log.stalls_after = math.inf
    assert await read_lines(log, digests=digests) == CAUSE_LINES
    assert log.sent < len(log.lines) + TAIL_LINES


async def test_byte_limit_gives_up_the_oldest_lines(monkeypatch):
    monkeypatch.setattr(log_digest, "MAX_BYTES", 400_000)
    assert await read_lines(FloodedLog({20: CAUSE})) == CAUSE_LINES
    log = FloodedLog({60: CAUSE})
    assert await read_lines(log) is None
    assert log.sent < 4500


async def test_later_lookups_read_only_new_lines_and_survive_a_rotation():
    log = FloodedLog({50: CAUSE})
    digests = DigestCache()
    log.now = NOW - 5
    await read_lines(log, digests=digests)

    log.now = NOW
    log.sent = 0
    assert await read_lines(log, digests=digests) == CAUSE_LINES
    assert log.sent == TAIL_LINES
    del log.lines[:-90]
    assert await read_lines(log, digests=digests) == CAUSE_LINES


async def test_recovery_between_two_lookups_ends_the_quote():
    log = FloodedLog({60: CAUSE, 25: "INFO Established session 0x1", 20: "INFO LOOKING"})
    digests = DigestCache()
    log.now = NOW - 30
    assert await read_lines(log, digests=digests) == CAUSE_LINES
    log.now = NOW
    assert await read_lines(log, digests=digests) is None
