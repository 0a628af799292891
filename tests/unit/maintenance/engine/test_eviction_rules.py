"""When a pod is evicted, and what follows each reply, as tables."""

import pytest
from msgspec.structs import asdict, replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    FAILED,
    FIVE,
    NOW,
    OPEN_PATH,
    STALE,
    THREE,
    TIMESTAMP,
    TWO,
    list_announcements,
    list_events,
    list_evictions,
    make_case,
    make_other_pod,
    summarize,
    with_paths,
)
from tests.unit.maintenance.engine.drain_cases import (
    CLOSED,
    EMPTY,
    MEMBER,
    OPEN,
    WEB,
    WEB_BLOCKED,
    WEB_BUDGET,
    get_event,
)
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, StatusCause, Success
from zktui.core.kube.objects import PodSpec
from zktui.core.zookeeper.types import MemberStorage, ServerMode
from zktui.maintenance.engine.drain import evict
from zktui.maintenance.engine.drain.sent_evictions import track_sent_evictions
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.effects import EvictPod
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.lease_record import decode_record, encode_record
from zktui.maintenance.state.waits import Awaited
from zktui.safety.model.eviction_result import EvictionRejection
from zktui.safety.model.gate import GateName, GateStatus
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.safety.snapshot.scope import SnapshotScope

PEER_DOWN = MEMBER.down("zk-2")


def list_recorded_evictions(ctx):
    """Return the UIDs of the pods that the run's record for the Lease shows as possibly evicted."""
    return list(decode_record(encode_record(ctx.state)).evicted)


def overridden(case, gate, name="zk-0"):
    return case.drain_state(overrides={(f"uid-{name}", gate)})


def rejected(case, name, pdb_version="1", delay=1.0, message="no"):
    return case.track(name, PodStep.GATE, retry_at=NOW + delay).drain_state(
        rejections={f"uid-{name}": EvictionRejection(message, pdb_version)}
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
TRACKER = ReplacementTracker("uid-web", siblings=frozenset({"uid-web-1"}))
SERVER = WEB.track("web-1", unknown_server=TRACKER)
AFTER_BARE_SERVER = SERVER.track("job-1", PodStep.DELETED, on="node-4", unknown_server=ReplacementTracker())
FREE_SERVER = overridden(AFTER_BARE_SERVER, GateName.SETTLED, "web-1")
SERVER_BLOCKED = FREE_SERVER.change(budgets=WEB_BLOCKED.budgets)
API = make_other_pod("api-1")


@for_each(
    {
        "member with open gates": (MEMBER, "evict zk-0"),
        "ordinary pod": (WEB, "evict web-1"),
        "member on cached data": (MEMBER.scoped(uncached=False), "drain"),
        "ordinary pod on cached data": (WEB.scoped(uncached=False), "evict web-1"),
        "member without the gates' reads": (MEMBER.scoped(for_gates=False), "drain"),
        "member without the configuration": (MEMBER.scoped(configs=False), "drain"),
        "member on a snapshot of unknown scope": (MEMBER.change(scope=None), "drain"),
        "member not yet announced in the Lease": (MEMBER.unannounced, "drain"),
        "ordinary pod not yet announced in the Lease": (WEB.unannounced, "drain"),
        "ordinary pods go before members": (MEMBER.track("web-1"), "evict web-1"),
        "terminating pod holds up the members": (MEMBER.track("web-1", PodStep.TERMINATING), "drain"),
        "ignored pod does not hold up the members": (MEMBER.track("web-1", PodStep.IGNORED), "evict zk-0"),
        "closed gate holds up the member": (PEER_DOWN, "drain"),
        "override opens a closed gate": (overridden(PEER_DOWN, GateName.QUORUM), "evict zk-0"),
        "override for another pod does not apply": (overridden(PEER_DOWN, GateName.QUORUM, "zk-1"), "drain"),
        "override of another gate does not apply": (overridden(PEER_DOWN, GateName.BUDGET), "drain"),
        "another holder's Lease cannot be overridden": (
            overridden(MEMBER.lease_is(holder="bob"), GateName.ALONE),
            "drain",
        ),
        "one member at a time": (
            overridden(PAIR.given(spare=0).track("zk-2", PodStep.TERMINATING), GateName.SETTLED),
            "drain",
        ),
        "eviction in doubt holds up the next member": (PAIR.track("zk-2", PodStep.EVICT, retry_at=NOW + 1), "drain"),
        "earlier member terminating": (after_moving("zk-2", PodStep.TERMINATING), "drain"),
        "earlier member not back": (after_moving("zk-2", PodStep.SCHEDULED), "drain"),
        "earlier member back": (after_moving("zk-2", PodStep.REJOINED), "evict zk-0"),
        "earlier member skipped": (after_moving("zk-2", PodStep.SKIPPED), "evict zk-0"),
        "member does not wait for its own earlier move": (after_moving("zk-0", PodStep.SCHEDULED), "evict zk-0"),
        "member may go Pending if the run left the spare node cordoned": (SPARE_LEFT_EARLIER, "evict zk-0"),
        "member may not go Pending if its node stays cordoned too": (SPARE_LEFT_EARLIER.given(hold=LEAVE), "drain"),
        "--hold leave lets a member go Pending before the last node": (SPARE_CORDONED.given(hold=LEAVE), "evict zk-0"),
        "spare node cordoned by someone else": (SPARE_CORDONED.at(NodeStep.VERIFIED, "node-4"), "pause no-landing"),
        "blocked member is passed over": (PAIR.down("zk-2"), "evict zk-2"),
        "retry not due": (rejected(MEMBER, "zk-0"), "drain"),
        "retry due": (rejected(MEMBER, "zk-0", delay=0), "evict zk-0"),
        "change in the PDB ends the retry delay": (rejected(MEMBER, "zk-0", pdb_version="0"), "evict zk-0"),
        "deletion of the PDB ends the retry delay": (rejected(MEMBER, "zk-0").change(budgets=()), "evict zk-0"),
        "retry delay that no PDB caused goes on": (rejected(MEMBER, "zk-0", pdb_version=""), "drain"),
        "ordinary pod's retry not due": (rejected(WEB, "web-1", pdb_version=""), "drain"),
        "rejected pod does not hold up the next": (
            rejected(WEB, "web-1", pdb_version="").track("job-1"),
            "evict job-1",
        ),
        "terminating pod does not hold up an ordinary pod": (
            WEB.track("web-1", PodStep.TERMINATING).track("job-1"),
            "evict job-1",
        ),
        "vanished pod does not hold up the next": (WEB.track("job-1").remove("web-1"), "evict job-1"),
        "ordinary pod's closed PDB is left to the API server": (WEB_BLOCKED, "evict web-1"),
        "ordinary pods go together": (WEB_BLOCKED.track("job-1"), "evict web-1 job-1"),
        "ordinary pod goes before an unknown server": (FREE_SERVER.add(API).track("api-1"), "evict api-1"),
        "unknown server on cached data": (FREE_SERVER.scoped(uncached=False), "drain"),
        "unknown server without the gates' reads": (FREE_SERVER.scoped(for_gates=False, uncached=False), "evict web-1"),
        "unknown server waits for its PDB": (SERVER_BLOCKED, "drain"),
        "unknown server's stale PDB is left to the API server": (SERVER_BLOCKED.read("budgets", STALE), "evict web-1"),
        "unknown server on a NotReady node": (FREE_SERVER.node(ready=False), "drain"),
        "unknown server has vanished": (FREE_SERVER.remove("web-1"), "drain"),
        "unknown server's retry not due": (
            FREE_SERVER.track("web-1", unknown_server=TRACKER, retry_at=NOW + 1),
            "drain",
        ),
        "unknown server waits past --timeout": (
            SERVER_BLOCKED.track("web-1", PodStep.GATE, unknown_server=TRACKER)
            .given(timeout=9)
            .pod_waited("web-1", 10),
            "fail timeout",
        ),
        "ordinary pod on a NotReady node": (WEB.node(ready=False), "drain"),
        "gate closed for exactly --timeout": (
            PEER_DOWN.track("zk-0", PodStep.GATE).given(timeout=9).pod_waited("zk-0", 9),
            "drain",
        ),
        "gate closed past --timeout": (
            PEER_DOWN.track("zk-0", PodStep.GATE).given(timeout=9).pod_waited("zk-0", 10),
            "fail timeout",
        ),
        "gate closed without a --timeout": (PEER_DOWN.track("zk-0", PodStep.GATE).pod_waited("zk-0", 10), "drain"),
        "retries past --timeout": (rejected(MEMBER, "zk-0").given(timeout=9).pod_waited("zk-0", 10), "fail timeout"),
        "ordinary pod waits for its PDB past --timeout": (
            WEB_BLOCKED.track("web-1", PodStep.GATE).given(timeout=9).pod_waited("web-1", 10),
            "block timeout",
        ),
        "pod terminating past --timeout": (
            WEB.track("job-1", PodStep.TERMINATING).given(timeout=9).pod_waited("job-1", 10),
            "fail timeout",
        ),
        "ignored pod has no timeout": (
            MEMBER.track("web-1", PodStep.IGNORED).given(timeout=9).pod_waited("web-1", 10),
            "evict zk-0",
        ),
        "unknown server waits after the eviction of a bare server": (AFTER_BARE_SERVER, "drain"),
        "override lets an unknown server follow a bare server": (
            AFTER_BARE_SERVER.drain_state(overrides={("uid-web-1", name) for name in GateName}),
            "evict web-1",
        ),
        "ordinary pod without the gates' reads": (WEB.scoped(for_gates=False, uncached=False), "evict web-1"),
        "eviction in doubt times out while the PDB is unreadable": (
            MEMBER.track("zk-0", PodStep.EVICT).read("budgets", FAILED).given(timeout=9).pod_waited("zk-0", 10),
            "fail timeout",
        ),
        "eviction in doubt does not time out while in the PDB's disruptedPods": (
            WEB.change(budgets=(replace(WEB_BUDGET, disrupted_pods={"web-1": TIMESTAMP}),))
            .track("web-1", PodStep.EVICT)
            .given(timeout=9)
            .pod_waited("web-1", 10),
            "drain",
        ),
        "retries time out despite the closed gate of a skipped member": (
            rejected(rejected(PAIR, "zk-0"), "zk-2")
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
    evictions = {effect.pod.uid for effect in list_evictions(ctx)}
    queued = {pod.key.uid for pod in ctx.node.pods if pod.step.awaits_eviction} & ctx.state.drain.batch
    assert evictions | queued == set(list_recorded_evictions(ctx))
    assert len(evictions) == (expected.count(" ") if expected.startswith("evict") else 0)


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
        "member of unknown role counts as a voter": (
            sharing_a_node(make_case(3, 1), "zk-0", "zk-3").change(config=None),
            ["zk-0", "zk-3"],
        ),
        "member that fits nowhere else last": (sharing_a_node(FIVE, "zk-0", "zk-1").planned_for(), ["zk-1", "zk-0"]),
        "member that fits elsewhere keeps its place": (PAIR.planned_for("node-6"), ["zk-0", "zk-2"]),
        "evicted member is left out": (PAIR.track("zk-0", PodStep.DELETED), ["zk-2"]),
    }
)
def test_order_of_members(case, expected):
    ctx = case.context
    assert [pod.key.name for pod in evict.order_members(ctx, list(ctx.node.pods))] == expected


@for_each(
    {
        "ordinary pod before a member": (MEMBER.track("web-1"), "web-1"),
        "unknown server before a member": (MEMBER.track("web-1", unknown_server=TRACKER), "web-1"),
        "ignored pod is passed over": (MEMBER.track("web-1", PodStep.IGNORED), "zk-0"),
        "follower before the leader": (sharing_a_node(FIVE, "zk-1", "zk-2"), "zk-2"),
        "node without pods": (EMPTY, None),
    }
)
def test_first_pod_to_announce(case, expected):
    ctx = case.apply(evict.announce_first_eviction)
    announced = [*list_announcements(ctx), *(f"evict {uid}" for uid in list_recorded_evictions(ctx))]
    assert announced == ([f"evict uid-{expected}"] if expected else [])


@for_each(
    {
        "announced with open gates": (
            MEMBER.track("zk-0", gates=(OPEN,)).track("web-1").state(intent=Intent(IntentVerb.EVICT, "uid-zk-0")),
            True,
        ),
        "announced with a closed gate": (
            MEMBER.track("zk-0", gates=(OPEN, CLOSED)).state(intent=Intent(IntentVerb.EVICT, "uid-zk-0")),
            False,
        ),
        "announced for a pod on another node": (MEMBER.state(intent=Intent(IntentVerb.EVICT, "uid-zk-1")), False),
        "a cordon is announced": (MEMBER.state(intent=Intent(IntentVerb.CORDON, "uid-zk-0")), False),
        "nothing is announced": (MEMBER, False),
        "after the last node": (MEMBER.state(intent=Intent(IntentVerb.EVICT, "uid-zk-0")).run(current=1), False),
    }
)
def test_eviction_is_imminent(case, expected):
    assert evict.is_eviction_imminent(case.context) is expected


ANNOUNCED = Intent(IntentVerb.EVICT, "uid-zk-0")


@for_each(
    {
        "member is next": row(MEMBER.track("web-1", PodStep.DELETED), reads=True),
        "member is announced": row(MEMBER.state(intent=ANNOUNCED), reads=True, decides=True),
        "ordinary pod is next": row(MEMBER.track("web-1")),
        "ordinary pod is terminating": row(MEMBER.track("web-1", PodStep.TERMINATING)),
        "announced member goes as soon as the last pod is gone": row(
            MEMBER.track("web-1", PodStep.TERMINATING).state(intent=ANNOUNCED), reads=True, decides=True
        ),
        "unknown server is announced": row(SERVER.track("zk-0").state(intent=Intent(IntentVerb.EVICT, "uid-web-1"))),
        "resume among ordinary pods": row(MEMBER.track("web-1").state(snapshot=None), reads=True),
        "drain without a member": row(WEB),
        "member is already evicted": row(MEMBER.track("zk-0", PodStep.DELETED)),
        "before the cordon of a member's node": row(THREE, reads=True),
        "before the cordon of a node without members": row(THREE.remove("zk-0")),
        "before the first snapshot": row(THREE.state(snapshot=None)),
    },
    reads=False,
    decides=False,
)
def test_restart_facts_are_read_for_the_eviction_of_a_member(case, reads, decides):
    scope = evict.add_restart_facts(case.context, case.scope)
    assert (scope.storage_max_age is not None, scope.decides_eviction) == (reads, decides)


def inspected(seconds_ago, **fields):
    return MEMBER.also_read(storage={"uid-zk-2": MemberStorage(NOW - seconds_ago, **fields)})


def tried(seconds_ago):
    case = with_paths(MEMBER)
    return case.also_read(paths=dict.fromkeys(case.snapshot.paths, replace(OPEN_PATH, at=NOW - seconds_ago)))


@for_each(
    {
        "disk passed 29 s ago": (inspected(29), "evict zk-0"),
        "disk passed 30 s ago": (inspected(30), "drain"),
        "denied exec is not repeated": (inspected(30, denied=True), "evict zk-0"),
        "paths passed 29 s ago": (tried(29), "evict zk-0"),
        "paths passed 30 s ago": (tried(30), "drain"),
        "pod left before the lookups": (tried(2).track("web-1", PodStep.DELETED, deleted_at=NOW - 3), "evict zk-0"),
        "pod left after the lookups": (tried(2).track("web-1", PodStep.DELETED, deleted_at=NOW - 1), "drain"),
    }
)
def test_eviction_needs_current_inspections(case, expected):
    assert summarize(case.apply(evict.advance_drain)) == expected


MEMBER_OF_TWO = TWO.own_cordon(NodeStep.DRAIN).track("zk-0")


@for_each(
    {
        "--accept-outage where quorum survives": (MEMBER.given(accept_outage=True), False),
        "quorum gate is overridden": (overridden(PEER_DOWN, GateName.QUORUM), True),
        "unavoidable outage without --accept-outage": (MEMBER_OF_TWO, False),
        "unavoidable outage with --accept-outage": (MEMBER_OF_TWO.given(accept_outage=True), True),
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
        "PDB allows no disruption": (SERVER_BLOCKED, [GateStatus.WAITING]),
        "two PDBs cover the pod": (SERVER.change(budgets=(WEB_BUDGET, WEB_BUDGET)), [GateStatus.BLOCKED]),
        "server's gate that has opened is no longer shown": (
            FREE_SERVER.track("web-1", PodStep.GATE, unknown_server=TRACKER, gates=(CLOSED,)).unannounced,
            [],
        ),
        "ordinary pod's node is NotReady": (WEB.node(ready=False), [GateStatus.BLOCKED]),
        "gate that has opened is no longer shown": (WEB.track("web-1", PodStep.GATE, gates=(CLOSED,)).unannounced, []),
    }
)
def test_gate_of_a_pod_that_is_no_member(case, expected):
    assert [gate.status for gate in case.apply(evict.advance_drain).node.pods[0].gates] == expected


@for_each(
    {
        "member keeps its own grace period": (MEMBER, None),
        "ordinary pod gets zero": (WEB, 0),
        "unknown server keeps its own grace period": (
            AFTER_BARE_SERVER.drain_state(overrides={("uid-web-1", name) for name in GateName}),
            None,
        ),
    }
)
def test_server_never_gets_a_grace_period_of_zero(case, expected):
    ctx = case.given(grace_period=0).apply(evict.advance_drain)
    assert [effect.grace for effect in list_evictions(ctx)] == [expected]


SENT = MEMBER.track("web-1", PodStep.DELETED).track("zk-0", PodStep.EVICT, attempts=1).drain_state(evicted={"uid-zk-0"})
BY_PDB = (StatusCause("DisruptionBudget", "needs 2"),)


def reply_to_eviction(reply):
    return SENT.apply(evict.on_reply, EvictPod(SENT.get_pod("zk-0").key), reply)


def drain_again(ctx, case):
    """Return what the run in `ctx` does next, on a new read that shows the cluster of `case`."""
    return summarize(case.state(**asdict(ctx.state) | {"snapshot": case.snapshot}).apply(evict.advance_drain))


@for_each(
    {
        "granted eviction": row(reply=Success(EvictionReceipt(), NOW), step=PodStep.TERMINATING),
        "lost reply leaves it in doubt": row(reply=NoResponse("timed out", NOW), step=PodStep.EVICT),
        "404 leaves it in doubt": row(reply=Rejection(404, "", "gone", NOW), step=PodStep.EVICT),
    }
)
def test_eviction_that_may_have_happened_stays_on_record(reply, step):
    ctx = reply_to_eviction(reply)
    assert (ctx.node.pods[0].step, list_recorded_evictions(ctx)) == (step, ["uid-zk-0"])
    assert get_event(ctx, "reply").is_routine is isinstance(reply, Success)
    assert drain_again(ctx, SENT.budget(resource_version="2")) == "drain"


@for_each(
    {
        "429 from the PDB waits for it to change": row(
            reply=Rejection(429, "", "no", NOW, BY_PDB), after_pdb_change="evict zk-0"
        ),
        "throttled request waits out its delay": row(reply=Rejection(429, "", "slow down", NOW)),
        "unsent request waits out its delay": row(reply=NoResponse("refused", NOW, sent=False)),
    },
    after_pdb_change="drain",
)
def test_eviction_that_did_not_happen_returns_to_the_gates(reply, after_pdb_change):
    ctx = reply_to_eviction(reply)
    assert (ctx.node.pods[0].step, list_recorded_evictions(ctx)) == (PodStep.GATE, [])
    assert drain_again(ctx, SENT) == "drain"
    assert drain_again(ctx, SENT.budget(resource_version="2")) == after_pdb_change


def test_forbidden_eviction_fails_the_run():
    ctx = reply_to_eviction(Rejection(403, "", "no", NOW))
    assert (summarize(ctx), ctx.node.pods[0].step, list_recorded_evictions(ctx)) == ("fail forbidden", PodStep.GATE, [])


@for_each(
    {
        "pod is unharmed": (SENT, PodStep.GATE),
        "request may still arrive": (SENT.track("zk-0", PodStep.EVICT, retry_at=NOW + 1), PodStep.EVICT),
        "request has had time to arrive": (SENT.track("zk-0", PodStep.EVICT, retry_at=NOW), PodStep.GATE),
        "pod is not listed": (SENT.remove("zk-0"), PodStep.EVICT),
        "stale PDB": (SENT.read("budgets", STALE), PodStep.EVICT),
        "ordinary pod does not wait for an unreadable PDB": (
            WEB.track("web-1", PodStep.EVICT).read("budgets", FAILED),
            PodStep.GATE,
        ),
        "unreadable PDB": (SENT.read("budgets", FAILED), PodStep.EVICT),
        "PDB lists the pod as disrupted": (SENT.budget(disrupted_pods={"zk-0": TIMESTAMP}), PodStep.EVICT),
        "PDB lists only another pod as disrupted": (SENT.budget(disrupted_pods={"zk-1": TIMESTAMP}), PodStep.GATE),
    }
)
def test_eviction_in_doubt_is_repeated_only_if_it_took_no_effect(case, expected):
    assert case.apply(track_sent_evictions).node.pods[0].step is expected


def terminating(name, seconds):
    case = EMPTY.track(name, PodStep.TERMINATING).pod_waited(name, seconds)
    return case.pod(name, deleting_since=TIMESTAMP - seconds, spec=PodSpec(grace_period=10))


OVERDUE = terminating("zk-0", 41)


@for_each(
    {
        "30 s past the grace period is not overdue": row(terminating("zk-0", 40)),
        "31 s past the grace period is overdue": row(OVERDUE, gates=["blocked"]),
        "longer --grace-period gives more time": row(OVERDUE.given(grace_period=20)),
        "unlisted pod gets the default grace period": row(OVERDUE.remove("zk-0")),
        "overdue on a NotReady node": row(OVERDUE.node(ready=None), gates=["blocked"], actions=["out-of-service"]),
        "--skip-wait-for-delete-timeout skips an ordinary pod": row(
            terminating("web-1", 41).given(skip_wait_for_delete_timeout=5), step=PodStep.SKIPPED
        ),
        "--skip-wait-for-delete-timeout never skips a member": row(
            OVERDUE.given(skip_wait_for_delete_timeout=5), gates=["blocked"]
        ),
    },
    step=PodStep.TERMINATING,
    gates=[],
    actions=[],
)
def test_slow_termination(case, step, gates, actions):
    pod = case.apply(track_sent_evictions).node.pods[0]
    assert (pod.step, [gate.status for gate in pod.gates]) == (step, gates)
    assert [gate.action.kind for gate in pod.gates if gate.action] == actions


@pytest.mark.parametrize("name", ["zk-0", "web-1"])
@pytest.mark.parametrize("seconds", [10, 41])
@pytest.mark.parametrize(("grace", "is_named"), [(0, True), (10, False)], ids=["stopped", "still stopping"])
def test_finalizer_is_named_once_it_holds_the_pod(name, seconds, grace, is_named):
    case = terminating(name, seconds).pod(name, finalizers=("example.com/backup",), deletion_grace=grace)
    waiting = case.apply(track_sent_evictions)
    timed_out = case.given(timeout=9).apply(track_sent_evictions)
    for text in (waiting.run.message, waiting.node.pods[0].note, timed_out.run.reason):
        assert ("example.com/backup" in text) is is_named


@pytest.mark.parametrize(("seconds", "finalizers", "notes"), [(14, ("a/b",), 0), (15, ("a/b",), 1), (15, (), 0)])
def test_finalizer_that_holds_a_member_is_journaled_once(seconds, finalizers, notes):
    ctx = terminating("zk-0", seconds).pod("zk-0", finalizers=finalizers).context
    track_sent_evictions(ctx)
    track_sent_evictions(ctx)
    assert len(list_events(ctx)) == notes


def test_overdue_termination_keeps_the_time_at_which_it_became_overdue():
    ctx = OVERDUE.context
    for ctx.now in (NOW, NOW + 1):
        track_sent_evictions(ctx)
    assert ctx.run.gates[0].closed_since == NOW


def test_drain_that_fails_is_not_complete():
    assert not evict.advance_drain(terminating("zk-0", 10).given(timeout=9).context)


@for_each(
    {
        "first unknown server of the run": row(SERVER, can_cordon=True),
        "unknown server after a bare server that nothing recreates": row(AFTER_BARE_SERVER, can_cordon=False),
    }
)
def test_node_is_not_cordoned_if_its_drain_could_never_end(case, can_cordon):
    assert evict.can_start_drain(case.at(NodeStep.ACQUIRE).context) is can_cordon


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
    ctx = case.waited(Awaited.ORDINARY_PODS, 30).apply(evict.advance_drain)
    assert "web-1" in ctx.run.message and ctx.node.pods[-1].note in ctx.run.message and "NotReady" in ctx.run.message


def test_pdb_that_holds_an_unknown_server_is_shown_at_once():
    ctx = SERVER_BLOCKED.apply(evict.advance_drain)
    assert ctx.run.gates[0].evidence in ctx.run.message
