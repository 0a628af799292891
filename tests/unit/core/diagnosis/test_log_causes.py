"""Why a server does not start, by the end of its log."""

from __future__ import annotations

import pytest

from tests.deadline import DEADLINE
from zktui.core.diagnosis.log_causes import find_log_cause

# As ZooKeeper 3.9.4 logs them.
START = "[myid:] - INFO  [main:o.a.z.s.q.QuorumPeerConfig@177] - Reading configuration from: /conf/zoo.cfg"
EMPTY = "java.io.IOException: No snapshot found, but there are log entries. Something is broken!"
BIND = "java.net.BindException: Cannot assign requested address (Bind failed)"
EXPIRED = "Caused by: java.security.cert.CertificateExpiredException: NotAfter: Mon Jan 05 10:00:00 UTC 2026"


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        (
            [START, "ERROR Unable to load database on disk", EMPTY, "\tat FileTxnSnapLog.restore"],
            "snapshot.trust.empty",
        ),
        ([START, BIND, "As I'm leaving the listener thread, I won't be able"], "is the myid on its volume another"),
        (["java.lang.RuntimeException: My id 7 not in the peer list"], "no server line names server 7"),
        (["java.io.IOException: No space left on device", EMPTY], "its disk is full"),
        (["Caused by: java.lang.IllegalArgumentException: myid file is missing"], "has no myid"),
        (["ERROR Unable to load database on disk", EMPTY], "Unable to load database on disk: its data has"),
        (["ERROR Unable to load database on disk"], "Unable to load database on disk"),
        ([START, EXPIRED], "CertificateExpiredException: NotAfter: Mon Jan 05 10:00:00 UTC 2026"),
        ([EXPIRED, "Peer state changed: following - broadcast", "LOOKING"], ""),
        ([EMPTY, START, "binding to port /10.0.0.1:2181", "LOOKING"], ""),
        (["Have smaller server identifier, so dropping the connection"], ""),
    ],
)
def test_the_cause_that_was_named_first_since_the_last_start(lines: list[str], cause: str) -> None:
    found = find_log_cause(lines)
    assert cause in found and bool(cause) is bool(found)


async def test_a_log_that_never_falls_quiet_is_not_followed_for_ever(monkeypatch):
    import asyncio
    from types import SimpleNamespace

    from zktui.core.diagnosis import log_causes

    async def follow(*_, **__):
        while True:
            yield SimpleNamespace(lines=[SimpleNamespace(text="busy", marker=False)])
            await asyncio.sleep(0.001)

    monkeypatch.setattr(log_causes, "LOG_READ_TIMEOUT", 0.5)
    async with asyncio.timeout(DEADLINE):
        assert "busy" in await log_causes._read_current(SimpleNamespace(follow=follow), SimpleNamespace(key=None), "")
