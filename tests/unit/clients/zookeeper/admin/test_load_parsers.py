"""Tests for the parsers of counters and connections. The `load-` replies are excerpts from ZooKeeper 3.9.4."""

import json

import pytest

from tests.unit.clients.zookeeper.servers import load_reply
from zktui.clients.zookeeper.admin import cons, mntr
from zktui.core.zookeeper.metrics import ClientConnection, Timing
from zktui.core.zookeeper.types import MemberDetail
from zktui.util.structs import replace

CONS = (
    " /10.2.0.7:51234[1](queued=0,recved=11,sent=11,sid=0x1000A3b4c5d0001,lop=SETD,to=10000)\n"
    " /127.0.0.1:41906[0](queued=0,recved=1,sent=0)\n"
    " app.example/[fd00:0:0:0:0:0:0:7]:51[1](queued=0,recved=3,sent=3,sid=0x2,lop=PING)\n\n"
)


@pytest.mark.parametrize(("provider", "total"), [("3.9.4", 85), ("prometheus", 96)])
def test_both_sources_give_the_same_counters(provider, total):
    metrics = mntr.parse_mntr_metrics(load_reply(f"load-mntr-{provider}"))
    assert metrics.work.writes == Timing(6, total)
    assert metrics.work.path_reads == {"/a_b": 3, '/x "y\\.é': 3}
    assert (metrics.global_sessions, metrics.max_files) == (2, 20000)
    assert mntr.parse_monitor_metrics(load_reply(f"load-monitor-{provider}").encode()).work == metrics.work


def test_both_sources_give_the_same_details():
    fields = {"version": "3.9.4", "watch_count": 7, "synced_followers": 2.0, "znode_count": 5, "leader_uptime": -1}
    text = "".join(f"zk_{key}\t{value}\n" for key, value in fields.items())
    expected = MemberDetail(watches=7, synced_followers=2, znodes=5)
    assert replace(mntr.parse_mntr(text).detail, metrics=None) == expected
    assert mntr.parse_monitor(json.dumps(fields).encode()) == expected


def test_poll_brings_the_counters_of_an_idle_server():
    text = load_reply("mntr-3.9.4-leader")
    counters = {"connection_rejected": 3, "digest_mismatches_count": 4, "stale_sessions_expired": 5, "sum_fsynctime": 6}
    for key, value in counters.items():
        text = text.replace(f"zk_{key}\t0", f"zk_{key}\t{value}")
    metrics = mntr.parse_mntr(text).detail.metrics
    assert (metrics.refused_connections, metrics.digest_mismatches, metrics.expired_sessions) == (3, 4, 5)
    assert (metrics.fsyncs, metrics.open_files, metrics.work) == (Timing(0, 6), 44, None)


def test_old_server_has_facts_but_no_counters():
    metrics = mntr.parse_mntr_metrics(load_reply("mntr-3.4.14-leader"))
    assert metrics.work is None
    assert metrics.open_files


@pytest.mark.parametrize(
    ("text", "count"), [("1.0E7", 10**7), ("NaN", None), ("Infinity", None), ("-1", None), ("1e300", None), ("", None)]
)
def test_numbers(text, count):
    assert mntr.parse_mntr_metrics(f"zk_version\t3\nzk_watch_count\t{text}\n").watches == count


def test_reply_that_is_cut_anywhere_gives_no_wrong_counter():
    text = load_reply("load-mntr-3.9.4")
    whole = mntr.parse_mntr_metrics(text).work
    for end in range(len(text)):
        metrics = mntr.parse_mntr_metrics(text[:end])
        if metrics is not None and (work := metrics.work) is not None:
            assert (work.writes, work.reads, work.fsyncs) == (whole.writes, whole.reads, whole.fsyncs)
            assert work.path_writes.items() <= whole.path_writes.items()


def test_cons_lists_connections_only_if_it_is_complete():
    assert cons.parse_cons(CONS) == (
        ClientConnection(0x1000A3B4C5D0001, "10.2.0.7:51234", 11, timeout=10000),
        ClientConnection(None, "127.0.0.1:41906", 1),
        ClientConnection(2, "[fd00:0:0:0:0:0:0:7]:51", 3),
    )
    assert {cons.parse_cons(CONS[:end]) for end in range(len(CONS))} == {None}


def test_admin_server_lists_tls_clients_and_signed_session_ids():
    reply = {
        "connections": [{"session_id": 0, "remote_socket_address": "127.0.0.1:4"}, 7],
        "secure_connections": [{"session_id": -1, "remote_socket_address": "app/10.2.0.7:5", "packets_received": 9}],
    }
    expected = (ClientConnection(None, "127.0.0.1:4"), ClientConnection(2**64 - 1, "10.2.0.7:5", 9))
    assert cons.parse_admin_connections(json.dumps(reply).encode()) == expected
    assert cons.parse_admin_connections(b"[") is None
