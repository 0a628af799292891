"""What each of the user's commands does to a run, and which typed word confirms it, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    ABSENT,
    LEASE,
    NOW,
    RUN_ID,
    THREE,
    TWO,
    after,
    list_events,
    seen,
    summarize,
)
from tests.unit.maintenance.engine.drain_cases import CLOSED, EMPTY, MEMBER, OPEN, WEB, WEB_BLOCKED
from tests.unit.maintenance.engine.hold_cases import (
    AFTER_HOLD,
    AGENT_AWAITED,
    AGENTS,
    ASK,
    DUE,
    NO_AGENT,
    RUNNING,
    SUCCEEDED,
    UNKNOWN_SERVER,
    heartbeats,
    write_record,
)
from tests.unit.maintenance.rules.stranded_members import STRANDED
from zktui.core.interfaces import Success
from zktui.core.kube.objects import PodSpec
from zktui.maintenance.engine import state_machine
from zktui.maintenance.engine.drain import evict
from zktui.maintenance.engine.requests import commands
from zktui.maintenance.model.node_checks import Baseline
from zktui.maintenance.model.node_work import NodeWork, WorkChoice
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.maintenance.state import effects
from zktui.maintenance.state.out_of_service import OUT_OF_SERVICE_ANNOTATION
from zktui.safety.gates.repairs import OUT_OF_SERVICE_TAINT, build_out_of_service_action, find_discard_action
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.cluster_snapshot import Observation

PAUSE, RESUME, ABORT, UNCORDON, SKIP = (
    RunCommand(CommandKind(k)) for k in ("pause", "resume", "abort", "uncordon", "skip")
)
OVERRIDE = RunCommand(CommandKind.OVERRIDE, GateName.QUORUM)
HELD = THREE.own_cordon(NodeStep.HOLD).given(hold=ASK)
FINISHED = THREE.at(NodeStep.VERIFIED).run(current=1)
PAUSED = THREE.run(status=RunStatus.PAUSED)


def find_next_request(case, command):
    """Give the command to a waiting run, answer its reads and Lease writes, and return its first change, if any."""
    state, lease = case.context.state, case.lease
    for event in (effects.TimerInput(), effects.CommandInput(command), effects.TimerInput()):
        state, _ = state_machine.step(state, event, NOW)
        for _ in range(10):
            match change := state.pending_effect:
                case effects.ReadSnapshot(scope):
                    nodes = {node.name: seen(node) for node in case.nodes if node.name in scope.nodes}
                    answer = effects.SnapshotInput(case.change(lease=lease).also_read(target_nodes=nodes).snapshot)
                case effects.UpdateLease(lease):
                    answer = effects.ReplyInput(change, Success(lease, NOW))
                case _:
                    break
            state, _ = state_machine.step(state, answer, NOW)
    return describe_request(state.pending_effect)


def describe_request(change):
    match change:
        case effects.CordonNode(node, unschedulable=False):
            return f"uncordon {node.name}"
        case effects.TaintNode(node, present=present):
            return f"{'taint' if present else 'untaint'} {node.name}"
        case effects.EvictPod(pod):
            return f"evict {pod.name}"
        case effects.DeleteClaim(claim):
            return f"delete PVC {claim.name}"
    return change


def uncordon(node, word=""):
    return replace(UNCORDON, node=node, confirmation=word)


def remediate(action):
    return RunCommand(CommandKind.REMEDIATE, action=action)


AGENT_MISSING = AFTER_HOLD.at(baseline=NO_AGENT).also_read(daemonsets={("default", "cni"): seen(PodSpec())})


@pytest.mark.parametrize("typed", ["right word", "no word", "wrong word", "prefix", "longer word", "other name"])
@for_each(
    {
        "uncordon of someone else's node": row(
            HELD.cordoned_by("", "node-4"),
            command=uncordon("node-4"),
            word="node-4",
            other="node-1",
            sent="uncordon node-4",
        ),
        "uncordon without a heartbeat or an agent": row(
            AGENT_MISSING, command=UNCORDON, word="node-1", other="node-2", sent="uncordon node-1"
        ),
        "uncordon with a heartbeat but without an agent": row(
            heartbeats(AGENT_MISSING, 1), command=uncordon("node-1"), word="node-1", other="cni", sent="uncordon node-1"
        ),
        "eviction that loses the quorum": row(
            TWO.own_cordon(NodeStep.DRAIN).track("zk-0").given(dwell=0),
            command=OVERRIDE,
            word="zk-0",
            other="zk-1",
            sent="evict zk-0",
        ),
        "out-of-service taint": row(
            HELD.node(ready=False),
            command=remediate(build_out_of_service_action("node-1")),
            word="powered off",
            other="node-1",
            sent="taint node-1",
        ),
        "discarding a member's data": row(
            STRANDED.own_cordon(NodeStep.HOLD).given(hold=ASK, dwell=0),
            command=remediate(find_discard_action(STRANDED.get_pod("zk-0"), STRANDED.snapshot, STRANDED.ensemble)),
            word="zk-0",
            other="zk-1",
            sent="delete PVC data",
        ),
    }
)
def test_request_is_sent_only_for_the_exact_word(case, command, word, other, sent, typed):
    words = {"right word": word, "no word": "", "wrong word": "yes", "prefix": word[:-1]}
    words |= {"longer word": f"{word}0", "other name": other}
    request = find_next_request(case, replace(command, confirmation=words[typed]))
    assert request == (sent if typed == "right word" else None)


EARLY = HELD.at(name="node-4", cordoned_by_us=True).cordoned_by(RUN_ID, "node-4")
TAINTED = HELD.node(
    taints=(OUT_OF_SERVICE_TAINT,), annotations={**HELD.nodes[0].annotations, OUT_OF_SERVICE_ANNOTATION: RUN_ID}
)


@for_each(
    {
        "held node is uncordoned": row(HELD, node="", sent="uncordon node-1"),
        "run's out-of-service taint is removed first": row(TAINTED, node="", sent="untaint node-1"),
        "run's early cordon is lifted": row(EARLY, node="node-4", sent="uncordon node-4"),
        "early cordon that is now someone else's stays": row(EARLY.cordoned_by("", "node-4"), node="node-4", sent=None),
    }
)
def test_run_undoes_only_its_own_changes_without_a_typed_word(case, node, sent):
    assert find_next_request(case, uncordon(node)) == sent


CLOSING = THREE.state(closing=RunStatus.FAILED)
READING = THREE.state(pending_effect=effects.ReadSnapshot(THREE.scope))
WRITING = THREE.state(pending_effect=effects.UpdateLease(LEASE))


@for_each(
    {
        "idle run pauses at once": row(THREE, command=PAUSE, status="paused"),
        "pause waits for a change in flight": row(WRITING, command=PAUSE, pausing=True),
        "pause does not wait for a read": row(READING, command=PAUSE, status="paused"),
        "resume ends a pause": row(PAUSED, command=RESUME),
        "resume withdraws a pause that has not begun": row(THREE.run(pausing=True), command=RESUME),
        "abort replaces a pause that has not begun": row(THREE.run(pausing=True), command=ABORT, aborting=True),
        "closing run acknowledges an abort": row(CLOSING, command=ABORT, aborting=True),
    },
    status="running",
    pausing=False,
    aborting=False,
)
def test_pause_resume_and_abort(case, command, status, pausing, aborting):
    commands.apply_command(ctx := case.context, command)
    assert (ctx.run.status, ctx.run.pausing, ctx.run.aborting) == (status, pausing, aborting)


def test_pause_names_the_request_that_it_waits_for():
    commands.apply_command(ctx := MEMBER.apply(evict.advance_drain), PAUSE)
    assert ctx.run.pausing and "zk-0" in ctx.run.message


def test_abort_stops_a_running_command():
    assert effects.StopExec() in RUNNING.apply(commands.apply_command, ABORT).effects


def gated(*gates, name="zk-0", case=EMPTY, step=PodStep.GATE, **fields):
    return case.track(name, step, gates=gates, **fields)


def override(word):
    return replace(OVERRIDE, confirmation=word)


CONTINUE = RunCommand(CommandKind.CHOOSE, node="node-1", choice=WorkChoice.CONTINUE)


@for_each(
    {
        "pause of a closing run": row(CLOSING, command=PAUSE),
        "pause of a paused run": row(PAUSED, command=PAUSE),
        "pause of a pausing run": row(THREE.run(pausing=True), command=PAUSE),
        "pause of an aborting run": row(THREE.run(aborting=True), command=PAUSE),
        "resume of a running run": row(THREE, command=RESUME),
        "resume of an aborting run": row(PAUSED.run(aborting=True), command=RESUME),
        "abort of an aborting run": row(THREE.run(aborting=True), command=ABORT),
        "uncordon in a pause": row(HELD.run(status=RunStatus.PAUSED), command=UNCORDON, says="paused"),
        "uncordon during the work": row(RUNNING, command=UNCORDON, says="in progress"),
        "uncordon right after a release": row(HELD.hold_state(released_at=NOW), command=UNCORDON, says="repeated"),
        "confirmed uncordon during the drain": row(MEMBER, command=uncordon("node-1", "node-1"), says="drain"),
        "confirmed uncordon while nothing is awaited": row(AGENT_MISSING, command=uncordon("node-1", "node-1")),
        "uncordon of a node that is already uncordoned": row(THREE.at(NodeStep.REJOIN), command=UNCORDON),
        "uncordon after the last node": row(FINISHED, command=UNCORDON),
        "unconfirmed uncordon of someone else's node": row(HELD, command=uncordon("node-4"), says="node-4"),
        "override with a wrong word": row(gated(CLOSED), command=override("yes"), says="zk-0"),
        "override of an open gate": row(gated(OPEN), command=override("zk-0"), says="Nothing"),
        "override of a gate that was not evaluated": row(gated(), command=override("zk-0"), says="Nothing"),
        "override of a final gate": row(gated(replace(CLOSED, final=True)), command=override("zk-0"), says="cannot"),
        "override for an evicted pod": row(gated(CLOSED, step=PodStep.EVICT), command=override("zk-0"), says="Nothing"),
        "override for an ordinary pod": row(gated(CLOSED, name="web-1"), command=override("web-1"), says="Nothing"),
        "choice for a node without work": row(THREE.own_cordon(NodeStep.HOLD), command=CONTINUE, says="no longer"),
        "choice that is not on offer": row(SUCCEEDED, command=CONTINUE, says="no longer"),
        "choice after the last node": row(FINISHED, command=CONTINUE, says="no longer"),
        "skip after the last node": row(FINISHED, command=SKIP, says="No node"),
        "skip of a node that is being uncordoned": row(AFTER_HOLD, command=SKIP, says="already"),
        "skip while the node's command runs": row(RUNNING, command=SKIP, says="running"),
        "skip of a node that is being skipped": row(THREE.request_state(skipping="node-1"), command=SKIP),
    },
    says="",
)
def test_command_that_does_not_apply_changes_at_most_the_message(case, command, says):
    ctx = case.apply(commands.apply_command, command)
    assert (replace(ctx.run, message=""), ctx.effects) == (case.context.run, [])
    assert says in ctx.run.message if says else not ctx.run.message


@pytest.mark.parametrize("name", ["zk-0", "web-1"])
def test_override_applies_only_to_the_server_whose_name_is_typed(name):
    case = gated(CLOSED, name="web-1", case=gated(CLOSED), **UNKNOWN_SERVER)
    ctx = case.apply(commands.apply_command, override(name))
    assert write_record(ctx).overrides == {(f"uid-{name}", GateName.QUORUM)}


@for_each({"typed name": row(uncordon("node-1", "node-1")), "choice": row(replace(CONTINUE, check=AGENTS))})
def test_end_of_the_wait_for_agents_overrides_no_heartbeat(case):
    ctx = AGENT_AWAITED.apply(commands.apply_command, case)
    assert (ctx.run.check_wait, list_events(ctx)) == (None, ["check"])


def test_choice_that_ends_the_work_shows_no_hold():
    case = DUE.given(exec=None, until=Until.REBOOTED).at(work=NodeWork("a", choices=(WorkChoice.CONTINUE,)))
    assert case.apply(commands.apply_command, CONTINUE).node.step is NodeStep.UNCORDON


@for_each({"running": (THREE, False), "paused": (PAUSED, True), "pausing": (THREE.run(pausing=True), True)})
def test_skip_says_whether_it_waits_for_a_resume(case, expected):
    assert ("resumed" in case.apply(commands.apply_command, SKIP).run.message) is expected


IN_DOUBT = WEB.track("zk-0", PodStep.EVICT, retry_at=NOW + 1)
OVERDUE = EMPTY.track("zk-0", PodStep.TERMINATING).given(timeout=9).pod_waited("zk-0", 10)


@for_each(
    {
        "untouched node is passed over": row(THREE, outcome="skipped", stops=True),
        "node cordoned early is uncordoned": row(THREE.own_cordon(NodeStep.PENDING), outcome="uncordon"),
        "cordon in doubt is resolved first": row(
            THREE.at(NodeStep.CORDON).track("zk-0"), outcome="cordon", pods=["pending"]
        ),
        "drain evicts no further pod": row(MEMBER, outcome="uncordon", pods=["skipped"]),
        "eviction in doubt is resolved first": row(IN_DOUBT, outcome="drain", pods=["skipped", "evict"], stops=True),
        "--timeout applies to a terminating pod": row(OVERDUE, outcome="fail timeout", pods=["leaving"], stops=True),
        "uncordoned node still awaits its members": row(THREE.at(NodeStep.REJOIN), outcome="rejoin"),
    },
    pods=[],
    stops=False,
)
def test_next_step_of_a_skipped_node(case, outcome, pods, stops):
    ctx = case.request_state(skipping="node-1").context
    assert commands.advance_skip(ctx) is stops
    assert (summarize(ctx), [pod.step for pod in ctx.run.nodes[0].pods]) == (outcome, pods)


def test_skip_ends_the_nodes_work_as_overridden():
    commands.advance_skip(ctx := DUE.apply(commands.apply_command, SKIP))
    assert (ctx.node.step, ctx.node.work.outcome) == ("uncordon", "overridden")


def test_skip_of_an_earlier_node_is_dropped_from_the_lease():
    ctx = MEMBER.request_state(skipping="node-4").apply(commands.advance_skip)
    assert (ctx.node.step, write_record(ctx).skipping) == ("drain", "")


@for_each(
    {
        "no pod was evicted": row(MEMBER, kept=False),
        "one of two pods was evicted": row(IN_DOUBT.drain_state(evicted=frozenset({"uid-zk-0"})), kept=True),
        "node was drained": row(DUE, kept=True),
    }
)
def test_skipped_node_keeps_its_baseline_only_if_it_was_disturbed(case, kept):
    ctx = case.at(baseline=Baseline()).request_state(skipping="node-1").apply(commands.advance_skip)
    assert (ctx.node.baseline is not None) is kept


def test_confirmed_uncordon_does_not_pass_to_a_new_node_of_the_same_name():
    ctx = HELD.apply(commands.apply_command, uncordon("node-4", "node-4"))
    deleted = HELD.also_read(target_nodes={"node-1": seen(HELD.nodes[0]), "node-4": Observation(NOW, **ABSENT)})
    ctx.state, _ = state_machine.step(ctx.state, effects.SnapshotInput(deleted.snapshot), NOW)
    assert not find_next_request(after(ctx, HELD.cordoned_by("", "node-4").node("node-4", uid="new")), RESUME)


def test_pdb_of_an_unknown_server_cannot_be_overridden():
    ctx = WEB_BLOCKED.track("web-1", **UNKNOWN_SERVER).apply(evict.advance_drain)
    commands.apply_command(ctx, RunCommand(CommandKind.OVERRIDE, GateName.BUDGET, "web-1"))
    assert list_events(ctx) == [] and "cannot be overridden" in ctx.run.message


def test_gate_of_an_ordinary_pod_is_shown_without_a_word_on_overrides():
    assert [gate.final for gate in WEB_BLOCKED.node(ready=False).apply(evict.advance_drain).run.gates] == [False]
