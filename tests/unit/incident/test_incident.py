"""Tests for building an incident timeline from log lines and Kubernetes Events."""

import random
import time
from typing import Any

import pytest

from tests.unit.incident.helpers import BASE_TIME, make_line, scan
from zktui.incident.from_events import convert_kube_events
from zktui.incident.model import MAX_EVIDENCE_LINES, get_problem_label
from zktui.incident.signatures import DISCONNECTED_TEXT, SIGNATURES
from zktui.incident.timeline import build_timeline
from zktui.logs.timestamps import format_log_stamp


@pytest.mark.parametrize(
    ("text", "kind", "detail"),
    [
        # These lines are as ZooKeeper 3.9.4 logs them.
        ("LEADING - LEADER ELECTION TOOK - 230 MS", "leads", "leader"),
        (
            "Shutdown called. For the reason Not sufficient followers synced, only synced with sids: [ 2 ]",
            "stepped-down",
            "Not sufficient followers synced, only synced with sids: [ 2 ]",
        ),
        (
            "fsync-ing the write ahead log in SyncThread:2 took 4210ms which will adversely effect operation latency.",
            "fsync",
            "4.2s",
        ),
        (
            "Detected pause in JVM or host machine (eg GC): pause of approximately 12834ms",
            "pause",
            "13s",
        ),
        (
            "Expiring session 0x20000a1b2c0001, timeout of 4000ms exceeded",
            "expired",
            "1 session",
        ),
        (
            "Too many connections from /10.2.0.7 - max is 60",
            "connections",
            " 10.2.0.7",
        ),
        ("Getting a snapshot from leader 0x1300000000", "snap", "SNAP"),
        ("Cannot open channel to 3 at election address zk-2:3888", "unreachable", "server 3"),
    ],
)
def test_log_line_is_recognized_as_event(text: str, kind: str, detail: str) -> None:
    (event,) = scan(make_line(0, text))
    assert (event.kind, event.member, event.count) == (kind, "zk-1", 1)
    assert detail in event.text
    assert event.lines[0].text.endswith(text)


def test_repeated_lines_are_merged_into_one_event() -> None:
    fsync_template = "fsync-ing the write ahead log in SyncThread:2 took {}ms which will"
    burst = [make_line(n, fsync_template.format(1000 + n)) for n in range(200)]
    merged, other, later = scan(
        *burst, make_line(200, fsync_template.format(9), "zk-2"), make_line(400, fsync_template.format(2000))
    )
    assert (merged.count, merged.until - merged.timestamp) == (200, 199)
    assert "1.2s" in merged.text
    assert len(merged.lines) == MAX_EVIDENCE_LINES
    assert merged.lines[-1] == burst[-1]
    assert (other.member, later.timestamp) == ("zk-2", BASE_TIME + 400)


def test_lost_leader_event_names_preceding_cause() -> None:
    events = scan(
        make_line(0, "LEADING - LEADER ELECTION TOOK - 230 MS"),
        make_line(50, "fsync-ing the write ahead log in SyncThread:2 took 4210ms which will"),
        make_line(55, "Exception when following the leader", "zk-0"),
        make_line(56, "LEADING - LEADER ELECTION TOOK - 230 MS", "zk-2"),
    )
    timeline = build_timeline(events)
    hint = timeline[2].text.removeprefix(events[2].text)
    assert all(detail in hint for detail in ("5s", "zk-1", get_problem_label("fsync")))
    assert timeline[3] == events[3]


def make_kube_event(
    reason: str, kind: str = "Pod", name: str = "zk-1", second: float = 5, **fields: Any
) -> dict[str, Any]:
    return {
        "involvedObject": {"kind": kind, "name": name},
        "reason": reason,
        "lastTimestamp": format_log_stamp(BASE_TIME + second),
        "message": "m\n x",
        **fields,
    }


def test_only_relevant_events_of_members_and_nodes_are_converted() -> None:
    documents = [
        make_kube_event("Killing"),
        make_kube_event("Pulled"),
        make_kube_event("Killing", name="web-0"),
        make_kube_event("NodeNotReady", "Node", "node-1", type="Warning", count=3),
        make_kube_event("Killing", second=-500),
        make_kube_event("Killing", lastTimestamp="no time"),
        {"involvedObject": 5},
        {},
    ]
    events = convert_kube_events(documents, {"zk-1"}, {"node-1"}, BASE_TIME, BASE_TIME + 60)
    assert [(event.member, event.text, event.severe, event.count) for event in events] == [
        ("zk-1", "m x", True, 1),
        ("", "node-1: m x", True, 3),
    ]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("seed", range(5))
def test_scan_time_and_event_size_are_bounded(seed: int) -> None:
    rng = random.Random(seed)
    texts = [
        signature.substring + rng.choice(("", " 1", " took ", "0x")) * rng.choice((1, 30_000))
        for signature in SIGNATURES
        if signature.substring != DISCONNECTED_TEXT  # It is not counted after the exception for the same loss.
    ]
    start = time.thread_time()
    events = scan(*(make_line(n / 100, rng.choice(texts)) for n in range(1000)))
    assert time.thread_time() - start < 3
    assert sum(event.count for event in events) == 1000
    assert all(len(event.lines) <= MAX_EVIDENCE_LINES and len(event.text) < 1000 for event in events)
