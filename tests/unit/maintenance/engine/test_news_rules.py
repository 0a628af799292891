"""When a run reports why a member is Pending, and that the quorum is lost, as tables."""

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, ONE, THREE, list_events
from zktui.core.diagnosis.facts import Lookup
from zktui.maintenance.engine.ensembles.diagnosis import SCHEDULER_RETRY_SECONDS, report_causes
from zktui.maintenance.engine.ensembles.quorum_tracker import track_quorum
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.effects import AppendEvent
from zktui.maintenance.state.run_state import QuorumObservation
from zktui.safety.monitor.quorum_tally import ANNOUNCE_AFTER

PENDING = (
    THREE.pending("zk-0")
    .pod("zk-0", message="0/3 nodes are available: 1 node(s) were unschedulable")
    .track("zk-0", PodStep.UNSCHEDULABLE, successor=THREE.pods[0].key)
    .planned_for()
)
UNCORDONED = PENDING.at(NodeStep.REJOIN, uncordoned=True)


@for_each(
    {
        "during the hold": row(PENDING.own_cordon(NodeStep.HOLD).pod_waited("zk-0", 60), is_reported=False),
        "right after the uncordon": row(UNCORDONED.pod_waited("zk-0", 1), is_reported=False),
        "after the scheduler's retry": row(UNCORDONED.pod_waited("zk-0", SCHEDULER_RETRY_SECONDS), is_reported=True),
        "node that stays cordoned": row(PENDING.cordoned_by("").at(NodeStep.REJOIN), is_reported=True),
        "node that is down": row(UNCORDONED.node(ready=False), is_reported=True),
    }
)
def test_cause_of_a_pending_member(case, is_reported):
    lookup = Lookup(namespace="default", name="zk-0", pod=case.get_pod("zk-0"))
    assert list_events(case.apply(report_causes, (lookup,))) == (["member-down"] if is_reported else [])


def after_poll(case, health, **fields):
    observation = QuorumObservation(health, 0, "", (NOW - 1, NOW - 1), journaled_at=NOW - 1, **fields)
    return case.observed_state(quorums={case.ensemble.key: observation})


DOWN = ONE.down("zk-0")
ACCEPTED = DOWN.track("zk-0", PodStep.DELETED, outage_accepted=True)


@for_each(
    {
        "accepted outage is news at once": (after_poll(ACCEPTED, "quorum"), ["No quorum (0/1 up): no leader"]),
        "accepted outage is news only once": (
            after_poll(ACCEPTED, "no quorum", missing_since=NOW - ANNOUNCE_AFTER, is_announced=True),
            [],
        ),
        "another loss may be an election": (after_poll(DOWN, "quorum"), []),
        "late news says how old it is": (
            after_poll(DOWN, "no quorum", missing_since=NOW - ANNOUNCE_AFTER),
            ["No quorum (0/1 up): no leader (for the last 5s)"],
        ),
    }
)
def test_news_of_a_lost_quorum(case, expected):
    ctx = case.apply(track_quorum, {case.ensemble.key: ""})
    events = [effect.event for effect in ctx.effects if isinstance(effect, AppendEvent)]
    assert [event.text for event in events if not event.is_routine] == expected
