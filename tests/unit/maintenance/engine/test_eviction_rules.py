"""When a pod is evicted, and what follows each reply, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_budget
from tests.unit.maintenance.cases import (
    FAILED,
    FIVE,
    NOW,
    STALE,
    THREE,
    TIMESTAMP,
    TWO,
    list_events,
    make_case,
    make_other_pod,
    summarize,
)
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, StatusCause, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import PodSpec
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine import evict
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.plan import Gate, GateName, GateStatus
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.model.unknown_servers import ReplacementTracker
from zktui.maintenance.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.maintenance.state.effects import EvictPod

EMPTY = THREE.own_cordon(NodeStep.DRAIN).add(make_other_pod("web-1"), make_other_pod("job-1"))
MEMBER, WEB = EMPTY.track("zk-0"), EMPTY.track("web-1")
WEB_BUDGET = make_budget(name="web", selector=Selector.from_labels({"app": "web"}), resource_version="1")
WEB_BLOCKED = WEB.change(budgets=(*THREE.budgets, replace(WEB_BUDGET, disruptions_allowed=0)))
NO_QUORUM = MEMBER.down("zk-2")
OPEN, CLOSED = (Gate(GateName.QUORUM, status, "", NOW) for status in (GateStatus.OK, GateStatus.BLOCKED))


def overridden(case, gate, name="zk-0"):
    return case.drain_state(overrides={(f"uid-{name}", gate)})


def rejected(case, name, version, delay=1.0, message="no"):
    return case.track(name, PodStep.GATE, retry_at=NOW + delay).drain_state(
        rejections={f"uid-{name}": (message, version)}
    )


def after_moving(name, step):
    """Return the case in which the run has moved another member from an earlier node."""
    return MEMBER.track(name, step, on="node-4")


def sharing_a_node(case, *names):
    """Return the case in which these members run on node-1, and may share any node."""
    case = case.own_cordon(NodeStep.DRAIN).members(spec=PodSpec())
    for name in names:
        case = case.pod(name, node="node-1").track(name)
    return case


PAIR = sharing_a_node(FIVE, "zk-0", "zk-2")
SPARE_CORDONED = MEMBER.cordoned_by("", "node-4").at(NodeStep.LEFT_CORDONED, "node-4")
SPARE_LEFT_EARLIER = SPARE_CORDONED.second
LEAVE = Hold(HoldKind.LEAVE)
# An unknown server on node-1, and a bare one that the run has evicted from another node.
SERVER = WEB.track("web-1", unknown_server=ReplacementTracker("uid-web", siblings=frozenset({"uid-web-1"})))
AFTER_BARE_SERVER = SERVER.track("job-1", PodStep.DELETED, on="node-4", unknown_server=ReplacementTracker())


@for_each(
    {
        "member": (MEMBER, "evict zk-0"),
        "other pod": (WEB, "evict web-1"),
        "member on cached data": (MEMBER.scoped(uncached=False), "drain"),
        "other pod on cached data": (WEB.scoped(uncached=False), "drain"),
        "member without the gates' reads": (MEMBER.scoped(for_gates=False), "drain"),
        "member without a scope": (MEMBER.change(scope=None), "drain"),
        "member unannounced": (MEMBER.unannounced, "drain"),
        "other pod unannounced": (WEB.unannounced, "drain"),
        "other pods come first": (MEMBER.track("web-1"), "evict web-1"),
        "and must be gone": (MEMBER.track("web-1", PodStep.TERMINATING), "drain"),
        "unless they stay": (MEMBER.track("web-1", PodStep.IGNORED), "evict zk-0"),
        "closed gate": (NO_QUORUM, "drain"),
        "overridden": (overridden(NO_QUORUM, GateName.QUORUM), "evict zk-0"),
        "for another pod": (overridden(NO_QUORUM, GateName.QUORUM, "zk-1"), "drain"),
        "for another gate": (overridden(NO_QUORUM, GateName.BUDGET), "drain"),
        "final gate": (overridden(MEMBER.lease_is(holder="bob"), GateName.ALONE), "drain"),
        "one member at a time": (
            overridden(PAIR.given(spare=0).track("zk-2", PodStep.TERMINATING), GateName.SETTLED),
            "drain",
        ),
        "also while in doubt": (PAIR.track("zk-2", PodStep.EVICT, retry_at=NOW + 1), "drain"),
        "earlier member terminating": (after_moving("zk-2", PodStep.TERMINATING), "drain"),
        "earlier member not back": (after_moving("zk-2", PodStep.SCHEDULED), "drain"),
        "earlier member back": (after_moving("zk-2", PodStep.REJOINED), "evict zk-0"),
        "earlier member skipped": (after_moving("zk-2", PodStep.SKIPPED), "evict zk-0"),
        "itself moved before": (after_moving("zk-0", PodStep.SCHEDULED), "evict zk-0"),
        "spare left cordoned": (SPARE_LEFT_EARLIER, "evict zk-0"),
        "and this one will be": (SPARE_LEFT_EARLIER.given(hold=LEAVE), "drain"),
        "only if it is the last": (SPARE_CORDONED.given(hold=LEAVE), "evict zk-0"),
        "spare cordoned by another": (SPARE_CORDONED.at(NodeStep.VERIFIED, "node-4"), "drain"),
        "blocked member is passed over": (PAIR.down("zk-2"), "evict zk-2"),
        "retry not due": (rejected(MEMBER, "zk-0", "1"), "drain"),
        "retry due": (rejected(MEMBER, "zk-0", "1", delay=0), "evict zk-0"),
        "PDB has changed": (rejected(MEMBER, "zk-0", "0"), "evict zk-0"),
        "PDB was deleted": (rejected(MEMBER, "zk-0", "1").change(budgets=()), "evict zk-0"),
        "PDB was not the cause": (rejected(MEMBER, "zk-0", ""), "drain"),
        "other pod, retry not due": (rejected(WEB, "web-1", ""), "drain"),
        "does not hold up the next": (rejected(WEB, "web-1", "").track("job-1"), "evict job-1"),
        "nor does a terminating one": (WEB.track("web-1", PodStep.TERMINATING).track("job-1"), "evict job-1"),
        "nor an unlisted one": (WEB.track("job-1").remove("web-1"), "evict job-1"),
        "other pod's PDB": (WEB_BLOCKED, "drain"),
        "which does not hold up the next": (WEB_BLOCKED.track("job-1"), "evict job-1"),
        "which is too old to judge": (WEB_BLOCKED.read("budgets", STALE), "evict web-1"),
        "other pod on a NotReady node": (WEB.node(ready=False), "drain"),
        "at --timeout": (NO_QUORUM.track("zk-0", PodStep.GATE).given(timeout=9).pod_waited("zk-0", 9), "drain"),
        "past it": (NO_QUORUM.track("zk-0", PodStep.GATE).given(timeout=9).pod_waited("zk-0", 10), "fail timeout"),
        "without one": (NO_QUORUM.track("zk-0", PodStep.GATE).pod_waited("zk-0", 10), "drain"),
        "retry past it": (rejected(MEMBER, "zk-0", "1").given(timeout=9).pod_waited("zk-0", 10), "fail timeout"),
        "other pod past it": (
            WEB_BLOCKED.track("web-1", PodStep.GATE).given(timeout=9).pod_waited("web-1", 10),
            "fail timeout",
        ),
        "termination past it ends the drain": (
            WEB.track("job-1", PodStep.TERMINATING).given(timeout=9).pod_waited("job-1", 10),
            "fail timeout",
        ),
        "pod that stays has no timeout": (
            MEMBER.track("web-1", PodStep.IGNORED).given(timeout=9).pod_waited("web-1", 10),
            "evict zk-0",
        ),
        "unknown server after a bare one": (AFTER_BARE_SERVER, "drain"),
        "which is overridden": (
            AFTER_BARE_SERVER.drain_state(overrides={("uid-web-1", name) for name in GateName}),
            "evict web-1",
        ),
        "other pod without the gates' reads": (WEB.scoped(for_gates=False, uncached=False), "evict web-1"),
        "in doubt, PDB unreadable": (
            MEMBER.track("zk-0", PodStep.EVICT).read("budgets", FAILED).given(timeout=9).pod_waited("zk-0", 10),
            "fail timeout",
        ),
        "in doubt, but listed in the PDB": (
            WEB.change(budgets=(replace(WEB_BUDGET, disrupted_pods={"web-1": TIMESTAMP}),))
            .track("web-1", PodStep.EVICT)
            .given(timeout=9)
            .pod_waited("web-1", 10),
            "drain",
        ),
        "retry past it, beside a member that shows no gates": (
            rejected(rejected(PAIR, "zk-0", "1"), "zk-2", "1")
            .track("zk-1", PodStep.SKIPPED, gates=(CLOSED,))
            .given(timeout=9)
            .pod_waited("zk-0", 10),
            "fail timeout",
        ),
    }
)
def test_next_eviction(case, expected):
    ctx = case.apply(evict.advance_drain)
    assert summarize(ctx) == expected
    evictions = [effect.pod.uid for effect in ctx.effects if isinstance(effect, EvictPod)]
    assert evictions == list(ctx.state.drain.evicted) and len(evictions) == expected.startswith("evict")


@pytest.mark.parametrize("step", PodStep)
@pytest.mark.parametrize("name", ["zk-0", "web-1"])
def test_drain_is_complete_once_each_pod_is_deleted_or_stays(name, step):
    unfinished = (PodStep.PENDING, PodStep.GATE, PodStep.EVICT, PodStep.TERMINATING)
    assert evict.advance_drain(EMPTY.track(name, step).context) is (step not in unfinished)


@pytest.mark.parametrize("for_gates", [False, True])
@pytest.mark.parametrize("uncached", [False, True])
def test_only_a_snapshot_that_may_decide_an_eviction_bypasses_the_cache(for_gates, uncached):
    assert SnapshotScope((), for_gates=for_gates, uncached=uncached).allows_cached is not (for_gates and uncached)


@for_each(
    {
        "leader last": (sharing_a_node(FIVE, "zk-1", "zk-2"), ["zk-2", "zk-1"]),
        "observer first": (sharing_a_node(make_case(3, 1), "zk-0", "zk-3"), ["zk-3", "zk-0"]),
        "unknown server counts as a voter": (
            sharing_a_node(make_case(3, 1), "zk-0", "zk-3").change(config=None),
            ["zk-0", "zk-3"],
        ),
        "stranded member last": (sharing_a_node(FIVE, "zk-0", "zk-1").planned_for(), ["zk-1", "zk-0"]),
        "placed member first": (PAIR.planned_for("node-6"), ["zk-0", "zk-2"]),
        "evicted member not at all": (PAIR.track("zk-0", PodStep.DELETED), ["zk-2"]),
    }
)
def test_order_of_members(case, expected):
    ctx = case.context
    assert [pod.pod.name for pod in evict.order_members(ctx, list(ctx.node.pods))] == expected


@for_each(
    {
        "other pod": (MEMBER.track("web-1"), "web-1"),
        "member": (MEMBER.track("web-1", PodStep.IGNORED), "zk-0"),
        "not the leader": (sharing_a_node(FIVE, "zk-1", "zk-2"), "zk-2"),
        "none": (EMPTY, None),
    }
)
def test_first_pod_to_announce(case, expected):
    pod = evict.find_next_pod(case.context)
    assert (pod and pod.pod.name) == expected


@for_each(
    {
        "announced": (MEMBER.track("zk-0", gates=(OPEN,)).track("web-1").state(intent=("evict", "uid-zk-0")), True),
        "with a closed gate": (MEMBER.track("zk-0", gates=(OPEN, CLOSED)).state(intent=("evict", "uid-zk-0")), False),
        "of another pod": (MEMBER.state(intent=("evict", "uid-zk-1")), False),
        "another change": (MEMBER.state(intent=("cordon", "uid-zk-0")), False),
        "no intent": (MEMBER, False),
        "no node": (MEMBER.state(intent=("evict", "uid-zk-0")).run(current=1), False),
    }
)
def test_imminent_eviction(case, expected):
    assert evict.is_eviction_imminent(case.context) is expected


@for_each(
    {
        "deciding snapshot": ((MEMBER.track("web-1", PodStep.DELETED), True), 0.0),
        "cached snapshot": ((MEMBER, False), STORAGE_MAX_AGE),
        "other pods come first": ((MEMBER.track("web-1"), True), STORAGE_MAX_AGE),
        "no member": ((WEB, True), None),
        "member is evicted": ((MEMBER.track("zk-0", PodStep.DELETED), True), None),
        "before the cordon": ((THREE, True), STORAGE_MAX_AGE),
        "of a node without members": ((THREE.remove("zk-0"), True), None),
        "before the first snapshot": ((THREE.state(snapshot=None), True), None),
        "after the last node": ((MEMBER.run(current=1), True), None),
    }
)
def test_disk_space_is_read_anew_for_the_eviction_of_a_member(case, expected):
    assert evict.get_storage_max_age(case[0].context, uncached=case[1]) == expected


OF_TWO = TWO.own_cordon(NodeStep.DRAIN).track("zk-0")


@for_each(
    {
        "healthy": (MEMBER.given(accept_outage=True), False),
        "overridden": (overridden(NO_QUORUM, GateName.QUORUM), True),
        "unavoidable": (OF_TWO, False),
        "and accepted": (OF_TWO.given(accept_outage=True), True),
    }
)
def test_outage_counts_as_accepted(case, expected):
    assert case.apply(evict.advance_drain).node.pods[0].outage_accepted is expected


def test_closed_gate_is_journaled_once_and_keeps_the_time_at_which_it_closed():
    ctx = MEMBER.report("zk-2", ServerMode.STANDALONE).read("nodes", STALE).context
    for ctx.now in (NOW, NOW + 1):
        evict.advance_drain(ctx)
    assert list_events(ctx) == ["gate"]
    closed = {gate.name: gate.closed_since for gate in ctx.run.gates if gate.closed_since is not None}
    assert closed == {GateName.QUORUM: NOW, GateName.SCHEDULABLE: NOW}


def test_only_the_member_that_is_next_shows_its_gates():
    ctx = PAIR.track("zk-0", PodStep.GATE, gates=(CLOSED,)).down("zk-2").unannounced.apply(evict.advance_drain)
    assert [(pod.step, bool(pod.gates)) for pod in ctx.node.pods] == [(PodStep.PENDING, False), (PodStep.GATE, True)]


@for_each(
    {
        "used up": (WEB_BLOCKED, [GateStatus.WAITING]),
        "two PDBs": (WEB.change(budgets=(WEB_BUDGET, WEB_BUDGET)), [GateStatus.BLOCKED]),
        "open again": (WEB.track("web-1", PodStep.GATE, gates=(CLOSED,)).unannounced, []),
    }
)
def test_gate_of_another_pod(case, expected):
    assert [gate.status for gate in case.apply(evict.advance_drain).node.pods[0].gates] == expected


@for_each(
    {
        "member": (MEMBER, None),
        "other pod": (WEB, 0),
        "unknown server": (AFTER_BARE_SERVER.drain_state(overrides={("uid-web-1", name) for name in GateName}), None),
    }
)
def test_server_never_gets_a_grace_period_of_zero(case, expected):
    assert case.given(grace_period=0).apply(evict.advance_drain).state.pending_effect.grace == expected


SENT = MEMBER.track("web-1", PodStep.DELETED).track("zk-0", PodStep.EVICT, attempts=1).drain_state(evicted={"uid-zk-0"})
BY_PDB = (StatusCause("DisruptionBudget", "needs 2"),)


@for_each(
    {
        "granted": (Success(EvictionReceipt(), NOW), (PodStep.TERMINATING, True, None)),
        "lost": (NoResponse("timed out", NOW), (PodStep.EVICT, True, None)),
        "not found": (Rejection(404, "", "gone", NOW), (PodStep.EVICT, True, None)),
        "PDB": (Rejection(429, "", "no", NOW, BY_PDB), (PodStep.GATE, False, "1")),
        "throttled": (Rejection(429, "", "slow down", NOW), (PodStep.GATE, False, "")),
        "not sent": (NoResponse("refused", NOW, sent=False), (PodStep.GATE, False, "")),
        "forbidden": (Rejection(403, "", "no", NOW), (PodStep.GATE, False, None)),
    }
)
def test_reply_to_an_eviction(case, expected):
    """The result is the pod's step, whether it may have been evicted, and the PDB version that keeps it waiting."""
    ctx = SENT.apply(evict.on_reply, EvictPod(SENT.get_pod("zk-0").key), case)
    _, version = ctx.state.drain.rejections.get("uid-zk-0", ("", None))
    assert (ctx.node.pods[0].step, bool(ctx.state.drain.evicted), version) == expected


@for_each(
    {
        "pod is unharmed": (SENT, PodStep.GATE),
        "request may still arrive": (SENT.track("zk-0", PodStep.EVICT, retry_at=NOW + 1), PodStep.EVICT),
        "not any more": (SENT.track("zk-0", PodStep.EVICT, retry_at=NOW), PodStep.GATE),
        "pod is not listed": (SENT.remove("zk-0"), PodStep.EVICT),
        "stale PDB": (SENT.read("budgets", STALE), PodStep.EVICT),
        "unreadable PDB": (SENT.read("budgets", FAILED), PodStep.EVICT),
        "PDB has granted it": (SENT.budget(disrupted_pods={"zk-0": TIMESTAMP}), PodStep.EVICT),
        "PDB has granted another": (SENT.budget(disrupted_pods={"zk-1": TIMESTAMP}), PodStep.GATE),
    }
)
def test_eviction_in_doubt_is_repeated_only_if_it_took_no_effect(case, expected):
    assert case.apply(evict.track_sent_evictions).node.pods[0].step is expected


def terminating(name, seconds):
    case = EMPTY.track(name, PodStep.TERMINATING).pod_waited(name, seconds)
    return case.pod(name, deleting_since=TIMESTAMP - seconds, spec=PodSpec(grace_period=10))


@for_each(
    {
        "within its grace period and the margin": (terminating("zk-0", 40), "leaving"),
        "overdue": (terminating("zk-0", 41), "leaving blocked"),
        "longer --grace-period": (terminating("zk-0", 41).given(grace_period=20), "leaving"),
        "not listed": (terminating("zk-0", 41).remove("zk-0"), "leaving"),
        "overdue on a NotReady node": (terminating("zk-0", 41).node(ready=None), "leaving blocked out-of-service"),
        "other pod is given up": (terminating("web-1", 41).given(skip_wait_for_delete_timeout=5), "skipped"),
        "a member never is": (terminating("zk-0", 41).given(skip_wait_for_delete_timeout=5), "leaving blocked"),
    }
)
def test_slow_termination(case, expected):
    pod = case.apply(evict.track_sent_evictions).node.pods[0]
    actions = (gate.action.kind for gate in pod.gates if gate.action)
    assert " ".join((pod.step, *(gate.status for gate in pod.gates), *actions)) == expected


def test_overdue_termination_keeps_the_time_at_which_it_became_overdue():
    ctx = terminating("zk-0", 41).context
    for ctx.now in (NOW, NOW + 1):
        evict.track_sent_evictions(ctx)
    assert ctx.run.gates[0].closed_since == NOW


def test_drain_that_fails_is_not_complete():
    assert not evict.advance_drain(terminating("zk-0", 10).given(timeout=9).context)


@for_each({"unknown server": (SERVER, True), "after a bare one": (AFTER_BARE_SERVER, False)})
def test_node_is_not_cordoned_if_its_drain_could_never_end(case, expected):
    assert evict.can_start_drain(case.at(NodeStep.ACQUIRE).context) is expected


def test_gate_follows_the_successor_of_the_member_that_was_moved():
    case = MEMBER.track("zk-2", PodStep.UNSCHEDULABLE, on="node-4", successor=MEMBER.get_pod("zk-2").key)
    gates = case.pending("zk-2").apply(evict.advance_drain).run.gates
    assert next(gate.status for gate in gates if gate.name is GateName.SETTLED) is GateStatus.BLOCKED


def test_gate_is_journaled_when_it_turns_from_waiting_to_blocked():
    case = MEMBER.track("zk-0", PodStep.GATE, gates=(replace(CLOSED, status=GateStatus.WAITING),))
    assert list_events(case.report("zk-2", ServerMode.STANDALONE).apply(evict.advance_drain)) == ["gate"]


def test_evidence_of_the_first_closed_gate_is_shown_and_not_the_last_reply():
    ctx = PAIR.down("zk-3").down("zk-4").track("zk-0", last_reply="stale reply").apply(evict.advance_drain)
    evidence = next(gate.evidence for gate in ctx.run.gates if not gate.is_open)
    assert ctx.node.pods[0].note == evidence and evidence in ctx.run.message


def test_first_pod_that_is_not_yet_evicted_is_shown():
    case = MEMBER.track("job-1", PodStep.DELETED).track("web-1", PodStep.TERMINATING).node(ready=False)
    ctx = case.apply(evict.advance_drain)
    assert "web-1" in ctx.run.message and ctx.node.pods[-1].note in ctx.run.message and "NotReady" in ctx.run.message


def test_pdb_that_holds_another_pod_is_shown_at_once():
    ctx = WEB_BLOCKED.apply(evict.advance_drain)
    assert ctx.run.gates[0].evidence in ctx.run.message
