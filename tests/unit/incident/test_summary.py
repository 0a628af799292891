"""Tests for the summary of an incident, and for the quorum losses that it infers from the logs."""

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeWorld
from tests.unit.incident.helpers import BASE_TIME, make_line, scan
from zktui.cli.handlers.document import format_document
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.health.model import Health, MemberHealth, Signal, SignalLevel
from zktui.core.kube.objects import ContainerExit
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.incident.collect import IncidentEvidence, collect_evidence
from zktui.incident.from_events import convert_kube_events
from zktui.incident.quorum_loss import find_quorum_losses
from zktui.incident.summary import build_summary_document
from zktui.util.text import format_rfc3339

TEXTS = {
    "leads": "LEADING - LEADER ELECTION TOOK - 230 MS",
    "follows": "FOLLOWING - LEADER ELECTION TOOK - 230 MS",
    "lost": "Exception when following the leader",
    "down": "Shutdown called. For the reason Not sufficient followers synced",
}


def scan_script(script):
    """Scan the log that a script of `SECOND:MEMBER:WHAT` steps describes."""
    steps = (step.split(":") for step in script.split())
    return scan(*(make_line(int(second), TEXTS[what], f"zk-{member}") for second, member, what in steps))


@pytest.mark.parametrize(
    ("script", "voters", "losses"),
    [
        pytest.param("0:1:leads 0:0:follows", 3, [], id="first election"),
        pytest.param("5:0:lost 9:0:follows", 3, [], id="one follower reconnects"),
        pytest.param("5:0:lost", 3, [], id="one follower stays down"),
        pytest.param("5:0:lost 5:2:lost", 5, [], id="two of five stay down"),
        pytest.param("5:0:lost 5:2:lost 7:2:leads 7:0:follows", 3, [(5, 7)], id="leader killed"),
        pytest.param("5:0:lost 5:2:lost 7:0:follows 8:2:leads", 3, [(5, 7)], id="follower logs first"),
        pytest.param("5:0:lost 200:2:lost 201:2:leads", 5, [(200, 201)], id="earlier loss of one follower"),
        pytest.param("0:1:leads 9:1:down 300:1:follows", 3, [(9, 300)], id="new leader's log is gone"),
        pytest.param("0:1:leads 9:1:down", 3, [(9, None)], id="not restored"),
        pytest.param("0:1:leads 5:0:lost 5:2:lost 6:2:leads 20:1:down", 3, [(5, 6)], id="old leader notices late"),
        pytest.param("0:1:leads 5:1:down 6:1:leads 20:1:down 23:1:leads", 3, [(5, 6), (20, 23)], id="merged events"),
    ],
)
def test_quorum_losses(script, voters, losses):
    found = find_quorum_losses(scan_script(script), voters)
    assert [(loss.started_at - BASE_TIME, loss.ended_at and loss.ended_at - BASE_TIME) for loss in found] == losses


async def test_summaries(snapshot):
    world = FakeWorld()
    world.set_ensemble()
    (view,) = world.store.get_view().ensembles

    def summarize(events, health=QuorumHealth.QUORUM, missing=()):
        evidence = IncidentEvidence(missing=[*missing], timeline=tuple(events))
        current = replace(view, quorum=replace(view.quorum, health=health))
        return format_document(build_summary_document(current, evidence, lambda at: f"day {at - BASE_TIME:.0f}"))

    lost = scan_script("9:1:down")
    assert {
        "nothing": summarize([]),
        "unreadable": summarize([], missing=["the log of zk-1: forbidden"]),
        "no quorum, quiet logs": summarize([], QuorumHealth.NO_QUORUM),
        "one follower": summarize(scan_script("5:0:lost")),
        "repeated": summarize(scan_script("5:1:down 6:2:leads 20:2:down 53:1:leads")),
        **{f"lost; now {health.value}": summarize(lost, health) for health in QuorumHealth},
    } == snapshot


async def test_summary_of_quiet_logs_does_not_deny_a_current_problem():
    world = FakeWorld()
    world.set_ensemble()
    (view,) = world.store.get_view().ensembles
    health = Health(members={"zk-0": MemberHealth(fsync_time=Signal(SignalLevel.HIGH, "300 ms per fsync"))})
    problems = diagnose_all(world.store.get_view(), healths={view.key: health})[view.key]

    summary = format_document(build_summary_document(view, IncidentEvidence(), str, problems))
    assert "300 ms per fsync" in summary
    assert "No incident" not in summary


async def test_each_exit_in_the_period_is_named_once(tmp_path):
    world = FakeWorld()
    world.set_ensemble()
    (view,) = world.store.get_view().ensembles
    killed = ContainerExit(view.ensemble.container, 137, 0, BASE_TIME + 5, "OOMKilled")
    states = (
        {"exits": (killed,), "terminated": (killed,)},
        {"exits": (replace(killed, finished_at=BASE_TIME - 5),)},
        {"terminated": (ContainerExit("jmx", 1, 0, BASE_TIME + 9, "Error"),)},
    )
    pairs = zip(view.members, states, strict=True)
    view = replace(view, members=tuple(replace(m, pod=replace(m.pod, phase="Unknown", **s)) for m, s in pairs))
    evidence = await collect_evidence(world.make_session(tmp_path).incident_sources, view, BASE_TIME, BASE_TIME + 60)
    assert [(event.kind, event.member) for event in evidence.timeline] == [("exited", "zk-0"), ("exited", "zk-2")]
    summary = format_document(build_summary_document(view, evidence, str))
    assert summary.count("zk-0 exited with code 137 (OOMKilled)") == 1
    assert summary.count("zk-2 sidecar jmx exited with code 1 (Error)") == 1


def test_event_that_began_before_the_period_is_dated_at_its_last_occurrence():
    times = {"firstTimestamp": format_rfc3339(1000), "lastTimestamp": format_rfc3339(5030)}
    document = {"involvedObject": {"kind": "Pod", "name": "zk-0"}, "reason": "Started", "count": 9, **times}
    (event,) = convert_kube_events([document], {"zk-0"}, (), 5000, 5060)
    assert (event.timestamp, event.count) == (5030, 1)
