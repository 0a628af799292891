"""What a resumed run takes from its record, its journal and the cluster, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    FAILED,
    HOLDER,
    NOW,
    RUN_ID,
    THREE,
    TIMESTAMP,
    after,
    list_events,
    summarize,
)
from tests.unit.maintenance.resume.restore_cases import (
    CORDON,
    CORDONED,
    DRAINING,
    EVICTION,
    HEALTH,
    MEMBER,
    WEB,
    make_record,
)
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.drain import give_back
from zktui.maintenance.engine.ensembles.observe import observe
from zktui.maintenance.engine.nodes import cordon_owner
from zktui.maintenance.engine.requests import extra_uncordons
from zktui.maintenance.model.plan import NodePlan
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.resume.restore import (
    ResumeInput,
    list_members_down,
    list_remaining_nodes,
    merge_plan,
    restore_state,
)
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.journal import EvictionStatus
from zktui.maintenance.state.past_evictions import PastEviction
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.journal.event import JournalKind
from zktui.safety.model.finding import Finding, FindingLevel

FINISHED = THREE.at(NodeStep.VERIFIED)
OWNER_FORGOTTEN = DRAINING.node(cordon_managers=("ancient-changes",))
PAST = PastEviction(MEMBER.key, "node-1", TIMESTAMP - 9, TIMESTAMP - 8, TIMESTAMP - 3)


def resume(case, journal=EvictionStatus.UNKNOWN, past=None, same_clock=False, **record):
    inputs = ResumeInput((case.ensemble,), case.snapshot, case.context.run.plan, HOLDER, NOW, lambda _: journal)
    inputs = replace(inputs, same_clock=same_clock, past_evictions={past.pod.uid: past} if past else {})
    state = restore_state(make_record(case, **record), inputs)
    return StepContext(replace(state, leases=case.context.state.leases, scope=case.scope), NOW)


@for_each(
    {
        "held node stays held": row(step=NodeStep.HOLD, expected=NodeStep.HOLD),
        "node before its cordon starts over": row(step=NodeStep.ACQUIRE, expected=NodeStep.PENDING),
        "stopped node returns to its step": row(stopped_step=NodeStep.HOLD, expected=NodeStep.HOLD),
        "node stopped at an unknown step is drained": row(expected=NodeStep.DRAIN),
        "stopped step is only the current node's": row(stopped_step=NodeStep.HOLD, current=1, expected=NodeStep.DRAIN),
    },
    step=NodeStep.STOPPED,
    stopped_step=None,
    current=0,
)
def test_node_step(step, stopped_step, current, expected):
    assert resume(THREE.at(step), stopped_step=stopped_step, current=current).run.nodes[0].step is expected


@for_each(
    {
        "step's time goes on by the same clock": row(DRAINING, same_clock=True, elapsed=30),
        "step's time restarts on a different machine": row(DRAINING, elapsed=0),
        "finished node keeps its time on any machine": row(FINISHED, elapsed=30),
        "step without a recorded time begins now": row(FINISHED, since=None, elapsed=0),
    },
    same_clock=False,
    since=TIMESTAMP - 30,
)
def test_elapsed_time(case, same_clock, since, elapsed):
    run = resume(case.at(since=since), same_clock=same_clock).run
    assert (run.started_at, run.node.since) == (NOW - 100, NOW - elapsed)


@for_each(
    {
        "recorded cordon is the run's": row(DRAINING, own=True),
        "announced cordon that arrived is the run's": row(CORDONED, intent=CORDON, own=True),
        "sent cordon that arrived is the run's": row(CORDONED.at(NodeStep.CORDON), own=True),
        "recorded cordon counts while nodes are unreadable": row(DRAINING.read("nodes", FAILED), own=True),
        "unannounced cordon is not the run's": row(CORDONED),
        "cordon that kubectl has replaced is not the run's": row(DRAINING.cordoned_by("")),
        "cordon of a replaced node is not the run's": row(DRAINING.node(uid="new")),
        "cordon without a manager has an unknown owner": row(OWNER_FORGOTTEN, unknown=True),
        "unknown cordon of a replaced node is ignored": row(OWNER_FORGOTTEN.node(uid="new")),
        "finished, schedulable node counts as uncordoned": row(FINISHED, uncordoned=True),
        "finished node with a cordon does not count as uncordoned": row(FINISHED.cordoned_by("")),
        "pending node does not count as uncordoned": row(THREE),
    },
    intent=None,
    own=False,
    unknown=False,
    uncordoned=False,
)
def test_cordon(case, intent, own, unknown, uncordoned):
    node = resume(case, intent=intent).node
    assert (node.cordoned_by_us, node.has_unknown_cordon, node.uncordoned) == (own, unknown, uncordoned)


@for_each(
    {
        "announced cordon may arrive late": row(THREE, intent=CORDON, confirmed=True),
        "sent cordon may arrive late": row(THREE.at(NodeStep.CORDON), confirmed=True),
        "unreadable nodes leave the cordon open": row(THREE.read("nodes", FAILED), intent=CORDON, confirmed=True),
        "cordon seen at the resume needs no confirmation": row(CORDONED, intent=CORDON, confirmed=False),
        "announced uncordon explains no cordon": row(
            THREE, intent=Intent(IntentVerb.UNCORDON, "node-1"), confirmed=False
        ),
    },
    intent=None,
)
def test_cordon_that_is_read_after_the_resume(case, intent, confirmed):
    ctx = after(resume(case, intent=intent), CORDONED).apply(cordon_owner.resolve_unconfirmed_cordon, CORDONED.nodes[0])
    assert ("own-cordon-confirmed" in list_events(ctx)) is confirmed


def test_cordon_that_loses_its_manager_stays_own_only_if_the_resume_saw_it():
    assert after(resume(DRAINING), OWNER_FORGOTTEN).apply(observe).node.cordoned_by_us
    assert not after(resume(DRAINING.read("nodes", FAILED)), OWNER_FORGOTTEN).apply(observe).node.cordoned_by_us


def test_queued_uncordon_survives_the_resume():
    case = THREE.at(name="node-2", cordoned_by_us=True).cordoned_by(RUN_ID, "node-2")
    resumed = after(resume(case, uncordoning=("node-2",)), case).state(leases=case.context.state.leases)
    assert summarize(resumed.apply(extra_uncordons.advance, has_leases=True)) == "uncordon node-2"


def test_early_cordon_is_still_watched():
    ctx = resume(THREE.at(name="node-2", cordoned_by_us=True).cordoned_by(RUN_ID, "node-2"))
    assert list_events(after(ctx, THREE).apply(cordon_owner.track_other_cordons)) == ["other-cordon-removed"]


@for_each(
    {
        "uncordon before the resume starts the node over": (DRAINING.node(unschedulable=False), NodeStep.ACQUIRE),
        "uncordon after the resume pauses the run": (DRAINING, "pause foreign-uncordon"),
    }
)
def test_uncordon_by_someone_else(case, expected):
    assert summarize(after(resume(case), THREE).apply(node_steps.advance_node, has_leases=True)) == expected


@for_each(
    {
        "node resumed in its drain is kept": row(DRAINING, allowed=False),
        "node that was drained before is kept": row(THREE.at(health=HEALTH), allowed=False),
        "node that was only cordoned early can be given back": row(DRAINING.at(NodeStep.PENDING), allowed=True),
        "node that had lost its cordon can be given back": row(THREE.at(NodeStep.DRAIN), allowed=True),
    }
)
def test_giving_back_during_the_next_drain(case, allowed):
    ctx = resume(case)
    ctx.update_node(step=NodeStep.DRAIN, cordoned_by_us=True)
    assert give_back.is_allowed(ctx) is allowed


@for_each(
    {
        "unannounced pod stays pending": row(intent=None, expected=PodStep.PENDING),
        "announced eviction is in doubt": row(expected=PodStep.EVICT),
        "deleted pod is not in doubt": row(step=PodStep.DELETED, expected=PodStep.DELETED),
        "granted eviction is awaited": row(journal=EvictionStatus.GRANTED, expected=PodStep.TERMINATING),
        "refused eviction starts over": row(
            step=PodStep.EVICT, journal=EvictionStatus.REFUSED, expected=PodStep.PENDING
        ),
    },
    step=PodStep.PENDING,
    intent=EVICTION,
    journal=EvictionStatus.UNKNOWN,
)
def test_pod_step(step, intent, journal, expected):
    assert resume(DRAINING.track("zk-0", step), journal, intent=intent).node.pods[0].step is expected


@for_each({"recorded": row(record={"evicted": {MEMBER.uid}}), "announced": row(record={"intent": EVICTION})})
@for_each(
    {
        "maybe sent": row(journal=EvictionStatus.UNKNOWN, own=True),
        "never sent": row(journal=EvictionStatus.NOT_SENT, own=False),
    }
)
def test_deletion_counts_as_own_if_the_eviction_may_have_been_sent(record, journal, own):
    ctx = after(resume(DRAINING.track("zk-0"), journal, **record), DRAINING.remove("zk-0")).apply(observe)
    assert [e.event.data["evicted"] for e in ctx.effects if e.event.kind is JournalKind.DELETED] == [own]


@for_each(
    {
        "journal supplies the times": row(past=PAST, evicted_at=NOW - 9, unwatched=False),
        "rejoin across a resume was not watched": row(past=replace(PAST, spans_resume=True), evicted_at=NOW - 9),
        "rejoin that the journal lacks was not watched": row(past=replace(PAST, rejoined_at=None), evicted_at=NOW - 9),
        "eviction from a different machine has no times": row(step=PodStep.TERMINATING, evicted={MEMBER.uid}),
        "pod that others deleted was not evicted": row(attempts=0, unwatched=False),
        "pod that has not left was not evicted": row(step=PodStep.PENDING, past=PAST, attempts=0, unwatched=False),
    },
    step=PodStep.REJOINED,
    past=None,
    evicted=(),
    attempts=1,
    evicted_at=None,
    unwatched=True,
)
def test_earlier_eviction(step, past, evicted, attempts, evicted_at, unwatched):
    (pod,) = resume(DRAINING.track("zk-0", step), past=past, evicted=evicted).node.pods
    assert (pod.attempts, pod.evicted_at, pod.was_unwatched) == (attempts, evicted_at, unwatched)


@for_each(
    {
        "finished node regains its evicted pod": row(others=[WEB.key]),
        "recorded pod is listed once": row(FINISHED.add(WEB).track("web-0", PodStep.DELETED), others=[WEB.key]),
        "unfinished node has only its recorded pods": row(DRAINING),
        "pod of a different node is left out": row(node="node-2"),
        "pod that was never deleted is left out": row(deleted_at=None),
    },
    case=FINISHED,
    node="node-1",
    deleted_at=TIMESTAMP,
    others=[],
)
def test_other_pods_from_the_journal(case, node, deleted_at, others):
    pods = resume(case, past=PastEviction(WEB.key, node, deleted_at=deleted_at)).node.pods
    assert [pod.key for pod in pods if not pod.member] == others


@for_each(
    {
        "own cordon is no finding": row(DRAINING, was_cordoned=False, codes=["leader"]),
        "foreign cordon stays a finding": row(THREE, was_cordoned=True, codes=["was-cordoned", "leader"]),
        "finished node gets an empty plan": row(FINISHED, replanned="node-2", was_cordoned=False, codes=[]),
    },
    replanned="node-1",
)
def test_merged_plan(case, replanned, was_cordoned, codes):
    findings = tuple(Finding(FindingLevel.WARN, "", code=code) for code in ("was-cordoned", "leader"))
    plan = replace(case.context.run.plan, nodes=(NodePlan(replanned, "new", True, (), (), findings),))
    (node,) = merge_plan(make_record(case), plan, case.node_runs).nodes
    assert (node.uid, node.was_cordoned, [f.code for f in node.findings]) == ("uid-node-1", was_cordoned, codes)


def test_node_skipped_ahead_of_its_turn_does_not_remain():
    assert list_remaining_nodes(make_record(THREE.at(NodeStep.SKIPPED, "node-2"))) == ("node-1",)


def test_only_announced_and_evicted_members_count_as_down():
    case = THREE.add(WEB).track("web-0", PodStep.DELETED).track("zk-0").track("zk-1").track("zk-2", PodStep.DELETED)
    assert list_members_down(make_record(case, intent=EVICTION)) == ("zk-0", "zk-2")
