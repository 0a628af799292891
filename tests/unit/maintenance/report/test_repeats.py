"""Tests that a report counts repeated events, and that its JSON still lists them all."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.report.helpers import T0, make_event, make_quorum_event
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.maintenance.report.as_json import encode_report
from zktui.maintenance.report.brief import build_unusual_section
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.maintenance.report.outage_text import format_bound
from zktui.safety.journal.event import JournalEvent


def list_lines(report, term):
    return [line for line in to_markdown(report).splitlines() if term in line]


def test_slow_reads_are_counted_and_other_gaps_are_kept_apart():
    slow = [ProbeGap(T0 + n, 0.9 if n == 50 else 0.4, "zk-2", "zk-0", "zk-0", "it was slow") for n in range(177)]
    lost = ProbeGap(T0 + 200, 3.7, "zk-0", "zk-0", "zk-0", "connection reset")
    session = ProbeSession("default", "zk-0", "zk-0", 900, 4, 3.7, 0)
    report = replace(
        build_report([make_event(1, "plan")]), probe=ProbeSummary(900, 4, 3.7, {}, (session,), (*slow, lost))
    )
    (line,) = list_lines(report, "slow")
    assert all(detail in line for detail in ("177", "zk-0", "0.9s"))
    (line,) = list_lines(report, "connection reset")
    assert "3.7s" in line
    assert len(encode_report(report)["probe"]["gaps"]) == 178


def test_replies_are_counted_unless_their_pod_or_status_differs():
    texts = [*(f"evict zk-1: 429, retry in {n / 2}s" for n in range(40)), "evict zk-1: 500, retry in 1s"]
    texts += ["evict zk-2: 429, retry in 1s", "cordon pool-5s-a", "cordon pool-6s-a"]
    report = build_report([make_event(n, "reply", text, n) for n, text in enumerate(texts, 1)])
    first, *others = list_lines(report, "evict zk")
    assert "40 times" in first and len(others) == 2
    assert len(list_lines(report, "cordon pool")) == 2
    assert len(encode_report(report)["replies"]) == 44


@pytest.mark.parametrize("ends_unknown", [False, True])
def test_flapping_quorum_is_counted(ends_unknown):
    events = []
    for n in range(60 if ends_unknown else 61):
        event = make_quorum_event(n + 1, 3, "zk-0", (n, n + 0.1), (n - 0.5, n - 0.4) if n else None)
        data = {**event.data, "health": "unknown", "leader": ""} if n % 2 else event.data
        events.append(JournalEvent(event.seq, event.timestamp, "quorum", "", data=data))
    report = build_report(events)
    rows = [line for line in list_lines(report, "|") if line[2].isdigit()]
    assert ["unknown" in row for row in rows] == ([False, True] if ends_unknown else [False])
    assert len(list_lines(report, "30 times")) == 2, "in the summary and below the table"
    assert len(encode_report(report)["quorums"]) == len(events)


def test_bounds_are_rounded_outward():
    assert (format_bound(10.6, upper=False), format_bound(10.4, upper=True)) == ("10s", "11s")


def test_warning_of_many_pods_does_not_crowd_out_another():
    findings = [{"level": "warn", "code": "emptydir", "text": f"web-{number} loses data"} for number in range(20)]
    findings.append({"level": "warn", "code": "no-budget", "text": "zk has no PDB"})
    report = replace(build_report([make_event(1, "plan")]), plan={"findings": findings})
    section = repr(build_unusual_section(report))
    assert "web-0 loses data (and 19 similar warnings)" in section
    assert "zk has no PDB" in section
