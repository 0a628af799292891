from __future__ import annotations

import random
import time
from typing import Any

import pytest

from zktui.core.log_buffer import LogLine
from zktui.logs.incident.from_events import convert_kube_events
from zktui.logs.incident.from_logs import SIGNATURES, IncidentScanner
from zktui.logs.incident.model import MAX_EVIDENCE_LINES, IncidentEvent
from zktui.logs.incident.timeline import build_timeline
from zktui.logs.timestamps import format_log_stamp

T = 1_790_000_000.0


def line(second: float, text: str, pod: str = "zk-1") -> LogLine:
    return LogLine(
        pod, f"uid-{pod}", format_log_stamp(T + second), f"2026-09-21 14:13:20,123 [myid:2] - WARN  [x:Y@1] - {text}"
    )


def told(*lines: LogLine) -> list[IncidentEvent]:
    reader = IncidentScanner()
    reader.feed(lines)
    return reader.list_events()


@pytest.mark.parametrize(
    ("text", "kind", "words"),
    [
        # As ZooKeeper 3.9.4 writes them.
        ("LEADING - LEADER ELECTION TOOK - 230 MS", "leads", "was elected leader"),
        (
            "Shutdown called. For the reason Not sufficient followers synced, only synced with sids: [ 2 ]",
            "stepped-down",
            "stopped leading: Not sufficient followers synced, only synced with sids: [ 2 ]",
        ),
        (
            "fsync-ing the write ahead log in SyncThread:2 took 4210ms which will adversely effect operation latency.",
            "fsync",
            "waited for its disk: an fsync took 4210 ms",
        ),
        (
            "Detected pause in JVM or host machine (eg GC): pause of approximately 12834ms",
            "pause",
            "stood still for 13 s: garbage collection, or a node without CPU",
        ),
        (
            "Expiring session 0x20000a1b2c0001, timeout of 4000ms exceeded",
            "expired",
            "expired 1 session: their ephemeral znodes went too",
        ),
        (
            "Too many connections from /10.2.0.7 - max is 60",
            "connections",
            "refused clients that have too many connections: 10.2.0.7",
        ),
        ("Getting a snapshot from leader 0x1300000000", "snap", "took a whole snapshot from its leader (SNAP)"),
        ("Cannot open channel to 3 at election address zk-2:3888", "unreachable", "could not reach server 3"),
    ],
)
def test_what_a_line_tells(text: str, kind: str, words: str) -> None:
    (one,) = told(line(0, text))
    assert (one.kind, one.member, one.text, one.count) == (kind, "zk-1", words, 1)
    assert one.lines[0].text.endswith(text)


def test_the_same_thing_is_told_once_for_as_long_as_it_goes_on() -> None:
    slow = "fsync-ing the write ahead log in SyncThread:2 took {}ms which will"
    first = [line(n, slow.format(1000 + n)) for n in range(200)]
    first_one, other, later = told(*first, line(200, slow.format(9), "zk-2"), line(400, slow.format(2000)))
    assert (first_one.count, first_one.until - first_one.timestamp) == (200, 199)
    assert first_one.text.endswith("took 1199 ms")
    assert len(first_one.lines) == MAX_EVIDENCE_LINES
    assert first_one.lines[-1] == first[-1]
    assert (other.member, later.timestamp) == ("zk-2", T + 400)


def test_a_lost_leader_names_what_had_happened_to_it() -> None:
    found = told(
        line(0, "LEADING - LEADER ELECTION TOOK - 230 MS"),
        line(50, "fsync-ing the write ahead log in SyncThread:2 took 4210ms which will"),
        line(55, "Exception when following the leader", "zk-0"),
        line(56, "LEADING - LEADER ELECTION TOOK - 230 MS", "zk-2"),
    )
    texts = [one.text for one in build_timeline(found)]
    assert texts[2] == "lost its leader, 5s after zk-1 waited for its disk: an fsync took 4210 ms"
    assert texts[3] == "was elected leader"


def event(reason: str, kind: str = "Pod", name: str = "zk-1", second: float = 5, **more: Any) -> dict[str, Any]:
    about = {"kind": kind, "name": name}
    return {
        "involvedObject": about,
        "reason": reason,
        "lastTimestamp": format_log_stamp(T + second),
        "message": "m\n x",
        **more,
    }


def test_events_of_the_members_and_their_nodes() -> None:
    documents = [
        event("Killing"),
        event("Pulled"),
        event("Killing", name="web-0"),
        event("NodeNotReady", "Node", "node-1", type="Warning", count=3),
        event("Killing", second=-500),
        event("Killing", lastTimestamp="no time"),
        {"involvedObject": 5},
        {},
    ]
    found = convert_kube_events(documents, {"zk-1"}, {"node-1"}, T, T + 60)
    assert [(one.member, one.text, one.severe, one.count) for one in found] == [
        ("zk-1", "its container was told to stop: m x", True, 1),
        ("", "node-1: the node is not ready: m x", True, 3),
    ]


@pytest.mark.parametrize("seed", range(5))
def test_no_log_keeps_it_busy_or_grows_without_bound(seed: int) -> None:
    chance = random.Random(seed)
    texts = [
        sign.substring + chance.choice(("", " 1", " took ", "0x")) * chance.choice((1, 30_000)) for sign in SIGNATURES
    ]
    began = time.thread_time()
    found = told(*(line(n / 100, chance.choice(texts)) for n in range(1000)))
    assert time.thread_time() - began < 3
    assert sum(one.count for one in found) == 1000
    assert all(len(one.lines) <= MAX_EVIDENCE_LINES and len(one.text) < 1000 for one in found)
