"""Tests for finding the cause of a failed start at the end of a server's log."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from tests.deadline import DEADLINE
from zktui.core.diagnosis import log_causes
from zktui.core.diagnosis.log_causes import find_log_cause

# These lines are as ZooKeeper 3.9.4 logs them.
START_LINE = "[myid:] - INFO  [main:o.a.z.s.q.QuorumPeerConfig@177] - Reading configuration from: /conf/zoo.cfg"
NO_SNAPSHOT_ERROR = "java.io.IOException: No snapshot found, but there are log entries. Something is broken!"
BIND_ERROR = "java.net.BindException: Cannot assign requested address (Bind failed)"
EXPIRED_CERT_ERROR = "Caused by: java.security.cert.CertificateExpiredException: NotAfter: Mon Jan 05 10:00:00 UTC 2026"


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (
            [START_LINE, "ERROR Unable to load database on disk", NO_SNAPSHOT_ERROR, "\tat FileTxnSnapLog.restore"],
            "snapshot.trust.empty",
        ),
        (
            [START_LINE, BIND_ERROR, "As I'm leaving the listener thread, I won't be able"],
            "cannot bind",
        ),
        (["SaslException: Authentication failed against server addr: zk-1/10.0.0.1:3888"], "quorum authentication"),
        (["ERROR [ListenerHandler:SaslQuorumAuthServer@141] - Failed to authenticate using SASL"], "JAAS"),
        (["WARN Client /10.0.0.9:4 failed to SASL authenticate: SaslException: DIGEST-MD5"], ""),
        (["java.lang.RuntimeException: My id 7 not in the peer list"], "myid 7"),
        (["java.io.IOException: No space left on device", NO_SNAPSHOT_ERROR], "No space left on device"),
        (["Caused by: java.lang.IllegalArgumentException: myid file is missing"], "myid file"),
        (
            ["ERROR Unable to load database on disk", NO_SNAPSHOT_ERROR],
            "Unable to load database on disk: transaction logs",
        ),
        (["ERROR Unable to load database on disk"], "Unable to load database on disk"),
        ([START_LINE, EXPIRED_CERT_ERROR], "CertificateExpiredException: NotAfter: Mon Jan 05 10:00:00 UTC 2026"),
        ([EXPIRED_CERT_ERROR, "Peer state changed: following - broadcast", "LOOKING"], ""),
        ([NO_SNAPSHOT_ERROR, START_LINE, "binding to port /10.0.0.1:2181", "LOOKING"], ""),
        (["Have smaller server identifier, so dropping the connection"], ""),
    ],
)
def test_find_log_cause_returns_first_cause_since_last_start(lines: list[str], expected: str) -> None:
    cause = find_log_cause(lines)
    assert expected in cause and bool(expected) is bool(cause)


async def test_reading_busy_log_stops_at_timeout(monkeypatch):
    async def follow(*_, **__):
        while True:
            yield SimpleNamespace(lines=[SimpleNamespace(text="busy", marker=False)])
            await asyncio.sleep(0.001)

    monkeypatch.setattr(log_causes, "LOG_READ_TIMEOUT", 0.5)
    async with asyncio.timeout(DEADLINE):
        assert "busy" in await log_causes._read_current(SimpleNamespace(follow=follow), SimpleNamespace(key=None), "")
