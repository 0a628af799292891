"""Tests for the state from which the run screen is drawn, including the contradictions that it once showed."""

import pytest
from msgspec.structs import replace

from tests.ui.fakes import NOW, make_node
from tests.ui.helpers import join_rows
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.run_scenes import build_view, get_pod, make_world, poll, read_details
from tests.ui.maintenance.run_states import STATES
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, WeightedQuorum
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.node_checks import CheckStatus, CheckWait, NodeCheckResult
from zktui.maintenance.model.options import NO_HOLD, Hold, HoldKind, NodeCheck, Options
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.tui.maintenance.panels.ensemble_state import ChipState, build_ensemble_state, merge_member_reports
from zktui.tui.maintenance.panels.move_state import MoveStatus
from zktui.tui.maintenance.panels.node_state import Status, StepKind
from zktui.tui.maintenance.panels.node_table import format_steps
from zktui.tui.maintenance.panels.run_view import NOTICE_SECONDS, Notice, identify_step
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.panels.summary import build_move_row

DOWN, LOOKING = ServerMode.UNREACHABLE, ServerMode.LOOKING
CHECKS, CORDON, DRAIN, SYNC, WORK, HOLD, UNCORDON = StepKind
CONTROL_PLANE, VOLUMES, AGENTS, CAPACITY, WORKLOADS = NodeCheck


def get_steps(view, index=1):
    return {step.kind: step.status for step in view.nodes[index].steps}


@pytest.mark.parametrize(
    ("state", "severity", "label"),
    [
        ("acquire", Severity.SAFE, "RUNNING"),
        ("gates", Severity.SAFE, "RUNNING"),
        ("waiting", Severity.WAITING, "WAITING"),
        ("evict", Severity.WAITING, "WAITING"),
        ("terminating", Severity.WAITING, "WAITING"),
        ("scheduled", Severity.WAITING, "WAITING"),
        ("stuck", Severity.BLOCKED, "BLOCKED"),
        ("hold", Severity.SAFE, "DRAINED"),
        ("hold-unschedulable", Severity.WAITING, "DRAINED"),
        ("paused", Severity.WAITING, "PAUSED"),
        ("pausing", Severity.WAITING, "PAUSING"),
        ("aborting", Severity.WAITING, "ABORTING"),
        ("done", Severity.SAFE, "DONE"),
        ("aborted", Severity.BLOCKED, "ABORTED"),
        ("failed", Severity.BLOCKED, "FAILED"),
        *((f"blocked-{name.value}", Severity.BLOCKED, "BLOCKED") for name in GateName),
    ],
)
async def test_headline(state, severity, label):
    headline = build_view(STATES[state]()).headline
    assert (headline.severity, headline.label) == (severity, label)


@pytest.mark.parametrize("state", ["gates", "waiting", "paused", "hold", "blocked-budget"])
async def test_quorum_loss_takes_priority_and_names_the_member_to_bring_back(state):
    run = STATES[state]()
    headline = build_view(run, make_world(run, modes={0: DOWN, 1: LOOKING, 2: LOOKING})).headline
    assert (headline.severity, headline.label) == (Severity.BLOCKED, "NO QUORUM")
    assert [name for name in ("zk-0", "zk-1", "zk-2") if name in headline.message] == ["zk-0"]


@pytest.mark.parametrize("state", ["acquire", "gates", "drained", "hold", "uncordon"])
async def test_unknown_quorum_is_not_safe_and_has_no_count(state):
    view = build_view(STATES[state](), now=NOW + 60)
    (ensemble,) = view.ensembles
    assert (view.headline.severity, ensemble.severity) == (Severity.WAITING, Severity.WAITING)
    assert {chip.state for chip in ensemble.chips} == {ChipState.UNKNOWN}
    assert "/3" not in ensemble.sentence


@pytest.mark.parametrize(
    ("state", "members", "modes", "severity", "count"),
    [
        ("gates", 3, {}, Severity.SAFE, "3/3"),
        ("gates", 4, {3: ServerMode.OBSERVER}, Severity.SAFE, "3/3"),
        ("scheduled", 3, {}, Severity.WAITING, "2/3"),
        ("terminating", 3, {2: ServerMode.FOLLOWER}, Severity.WAITING, "2/3"),
        ("terminating", 3, {0: DOWN, 2: ServerMode.FOLLOWER}, Severity.BLOCKED, "2/3"),
        ("deleted", 3, {}, Severity.WAITING, "2/3"),
        ("scheduled", 5, {}, Severity.WAITING, "4/5"),
        ("gates", 2, {}, Severity.WAITING, "2/2"),
        ("gates", 3, {0: DOWN}, Severity.BLOCKED, "2/3"),
        ("scheduled", 5, {0: DOWN}, Severity.BLOCKED, "3/5"),
        ("scheduled", 3, {0: DOWN, 2: ServerMode.FOLLOWER}, Severity.BLOCKED, "2/3"),
    ],
)
async def test_ensemble_is_red_only_if_the_run_is_not_the_whole_cause(state, members, modes, severity, count):
    run = STATES[state]()
    (ensemble,) = build_view(run, make_world(run, members=members, modes=modes)).ensembles
    assert (ensemble.severity, ensemble.sentence.split()[0], len(ensemble.chips)) == (severity, count, members)


async def test_weighted_quorum_names_the_servers_that_can_be_lost():
    run = STATES["gates"]()
    cluster = make_world(run).store.get_view()
    quorum = QuorumStatus(QuorumHealth.QUORUM, 3, 3, min_margin=0, weighted=WeightedQuorum(1, 0, (2, 3)))
    view = replace(cluster.ensembles[0], quorum=quorum)
    assert "2 or 3" in build_ensemble_state(view.key, view, run, (), cluster, NOW).sentence


async def test_newer_member_report_wins_and_needs_no_configuration():
    view = make_world(STATES["gates"]()).store.get_view().ensembles[0]
    newer, older, same = (
        replace(member, server=None, report=replace(member.report, at=NOW + offset, mode=mode))
        for member, offset, mode in zip(view.members, (1, -1, 1), (LOOKING, LOOKING, ServerMode.FOLLOWER), strict=True)
    )
    merged = merge_member_reports(view, (newer, older, same), NOW + 1)
    assert [member.role for member in merged.members] == [LOOKING, ServerMode.LEADER, ServerMode.FOLLOWER]
    assert (merged.quorum.health, merged.quorum.serving) == (QuorumHealth.QUORUM, 2)


async def test_member_that_the_run_did_not_evict_is_named_beside_the_lower_count():
    """The banner once showed "DANGER, quorum 2/3" beside "no member out"."""
    run = STATES["gates"]()
    (ensemble,) = build_view(run, make_world(run, modes={0: DOWN})).ensembles
    assert (ensemble.quorum.serving, run.degraded_since) == (2, None)
    assert [(chip.name, chip.is_moving) for chip in ensemble.chips if not chip.is_up] == [("zk-0", False)]
    assert "zk-0" in ensemble.cause


@pytest.mark.parametrize("state", ["failed", "hold-unschedulable"])
async def test_sync_step_is_not_done_for_a_member_that_has_not_rejoined(state):
    """The steps once showed "✓ verify" as soon as the run had left that step, for whatever reason."""
    view = build_view(STATES[state]())
    assert any(step is NodeStep.DRAINED for step, _ in view.run.node.durations)
    assert get_steps(view)[SYNC] is (Status.STOPPED if state == "failed" else Status.PENDING)


@pytest.mark.parametrize(("ready", "state"), [(False, ChipState.DOWN), (True, ChipState.UNKNOWN)])
async def test_replacement_without_a_response_is_starting_until_it_is_ready(ready, state):
    run = STATES["failed"]()
    world = make_world(run, modes={2: ServerMode.UNKNOWN})
    world.upsert(SourceKind.PODS, replace(get_pod(world, 2), ready=ready))
    assert build_view(run, world).ensembles[0].chips[2].state is state


async def test_journal_and_pane_measure_the_rejoin_from_the_deletion():
    move = next(move for move in build_view(STATES["done"]()).moves if move.status is MoveStatus.REJOINED)
    pod = replace(move.pod, evicted_at=NOW, deleted_at=NOW + 8, rejoined_at=NOW + 28)
    assert "(20s)" in join_rows([build_move_row(replace(move, pod=pod))])


async def test_member_that_rejoins_after_the_run_has_ended_is_no_longer_missing():
    """The summary once showed "not back zk-2" while zk-2 was up."""
    run = replace(STATES["failed"](), reason="Timed out", message="Timed out. Not back yet: zk-2.", degraded_since=NOW)
    world = make_world(run)
    assert [move.status for move in build_view(run, world).moves] == [MoveStatus.DOWN]
    assert "not rejoined" in read_details(run, world)
    poll(world, {})
    view, text = build_view(run, world), read_details(run, world)
    assert [move.status for move in view.moves] == [MoveStatus.UP]
    assert (view.ensembles[0].severity, view.ensembles[0].cause, view.followed_move) == (Severity.SAFE, "", None)
    assert not any(part in text for part in ("not rejoined", run.message, run.node.pods[-1].note))


async def test_notice_ends_with_its_step_or_after_a_few_seconds():
    run = STATES["hold"]()
    notice = Notice("Ignored", NOW, identify_step(run))
    assert build_view(run, notice=notice).notice == "Ignored"
    assert not build_view(run, now=NOW + NOTICE_SECONDS, notice=notice).notice
    assert not build_view(STATES["uncordon"](), notice=notice).notice
    assert not build_view(replace(run, status=RunStatus.ABORTED), notice=notice).notice


@pytest.mark.parametrize(
    ("options", "index", "kinds"),
    [
        (Options(), 0, [CORDON, HOLD, UNCORDON]),
        (Options(), 1, [CHECKS, CORDON, DRAIN, SYNC, HOLD, AGENTS, UNCORDON]),
        (work_states.OPTIONS, 1, [CHECKS, CORDON, DRAIN, SYNC, VOLUMES, WORK, AGENTS, UNCORDON, WORKLOADS]),
        (Options(no_wait_for=frozenset({AGENTS})), 1, [CHECKS, CORDON, DRAIN, SYNC, HOLD, UNCORDON]),
        (Options(hold=NO_HOLD), 1, [CHECKS, CORDON, DRAIN, SYNC, UNCORDON]),
        (work_states.OPTIONS, 0, [CORDON, WORK, UNCORDON]),
        (Options(hold=Hold(HoldKind.LEAVE)), 3, [CHECKS, CORDON, DRAIN, SYNC]),
    ],
)
async def test_only_steps_that_apply_are_listed(options, index, kinds):
    run = STATES["gates"]()
    assert list(get_steps(build_view(replace(run, plan=replace(run.plan, options=options))), index)) == kinds


@pytest.mark.parametrize(
    ("result", "status"),
    [
        (CheckStatus.PASSED, Status.DONE),
        (CheckStatus.GAVE_UP, Status.WARNING),
        (CheckStatus.OVERRIDDEN, Status.WARNING),
        (CheckStatus.NOT_CHECKED, Status.WARNING),
    ],
)
async def test_node_check_is_done_only_if_it_passed(result, status):
    run = work_states.update_node(work_states.STATES["running"](), checks=(NodeCheckResult(VOLUMES, result, "detail"),))
    assert get_steps(build_view(run))[VOLUMES] is status


async def test_node_check_from_before_a_resume_is_not_shown_as_passed_or_pending():
    assert VOLUMES not in get_steps(build_view(work_states.STATES["held"]()))


@pytest.mark.parametrize(
    ("state", "check", "node", "following"),
    [
        ("hold", VOLUMES, "node-3", WORK),
        ("hold", CONTROL_PLANE, "node-3", VOLUMES),
        ("acquire", CONTROL_PLANE, "node-3", CHECKS),
        ("uncordon", AGENTS, "node-3", UNCORDON),
        ("acquire", WORKLOADS, "node-4", CHECKS),
        ("acquire", CAPACITY, "node-4", CHECKS),
    ],
)
async def test_awaited_node_check_is_the_only_active_step(state, check, node, following):
    run = STATES[state]()
    wait = CheckWait(check, node, str(check), "not yet", NOW)
    steps = build_view(replace(run, plan=replace(run.plan, options=work_states.OPTIONS), check_wait=wait)).current.steps
    (index,) = (index for index, step in enumerate(steps) if step.status is Status.ACTIVE)
    assert (steps[index].kind, steps[index + 1].kind, steps[index + 1].status) == (check, following, Status.PENDING)


@pytest.mark.parametrize("state", ["acquire", "scheduled", "hold", "uncordon"])
async def test_line_of_steps_fits_and_keeps_the_active_step(state):
    run = STATES[state]()
    steps = build_view(replace(run, plan=replace(run.plan, options=work_states.OPTIONS))).current.steps
    for width in range(30, 130):
        line = "".join(span.text for span in format_steps(steps, width))
        assert len(line) <= width and "▸" in line


async def test_member_that_needs_the_uncordon_is_awaited_after_it():
    assert list(get_steps(build_view(STATES["hold-unschedulable"]())))[-2:] == [UNCORDON, SYNC]


async def test_checks_are_not_done_while_one_is_failing():
    steps = get_steps(build_view(STATES["blocked-quorum"]()))
    assert [steps[kind] for kind in (CHECKS, CORDON, DRAIN)] == [Status.ACTIVE, Status.DONE, Status.PENDING]


async def test_skipped_node_is_not_counted_as_done():
    run = STATES["done"]()
    view = build_view(replace(run, nodes=(replace(run.nodes[0], step=NodeStep.SKIPPED), *run.nodes[1:])))
    assert (view.headline.severity, view.nodes[0].status) == (Severity.WAITING, Status.SKIPPED)
    assert all(part in view.headline.message for part in ("3/4", "node-4"))


async def test_skipped_drain_verifies_nothing():
    pods = (run_states.make_zk2_run(PodStep.SKIPPED),)
    durations = (*run_states.DURATIONS, (NodeStep.DRAIN, 3.0), (NodeStep.UNCORDON, 0.1), (NodeStep.REJOIN, 0.0))
    run = work_states.update_node(STATES["done"](), step=NodeStep.SKIPPED, pods=pods, durations=durations)
    assert [kind for kind, status in get_steps(build_view(run)).items() if status is Status.SKIPPED] == [
        DRAIN,
        SYNC,
        HOLD,
    ]


async def test_finished_node_keeps_its_members_after_resume():
    """After a resume, the plan of a finished node has only the node's name. That does not mean that it had no pods."""
    run = STATES["done"]()
    bare_nodes = tuple(replace(node_plan, members=(), others=()) for node_plan in run.plan.nodes)
    assert build_view(replace(run, plan=replace(run.plan, nodes=bare_nodes))).nodes[1].members == ("zk-2",)


@pytest.mark.parametrize(
    ("changes", "is_offered"),
    [
        ({"unschedulable": True, "annotations": {RUN_ANNOTATION: STATES["aborted"]().id}}, True),
        ({"annotations": {RUN_ANNOTATION: STATES["aborted"]().id}}, False),
        ({"unschedulable": True}, False),
        ({"unschedulable": True, "annotations": {RUN_ANNOTATION: "another-run"}}, False),
    ],
)
async def test_only_the_runs_own_cordon_is_offered_after_its_end(changes, is_offered):
    run = STATES["aborted"]()
    world = make_world(run)
    world.upsert(SourceKind.NODES, make_node("node-3", **changes))
    view = build_view(run, world)
    assert ("uncordon" in view.offers.actions, "kubectl" in read_details(run, world)) == (is_offered, is_offered)
    assert ("node-3" in view.headline.message) is changes.get("unschedulable", False)


async def test_cordon_is_assumed_while_nodes_are_not_watched():
    run = STATES["aborted"]()
    world = make_world(run)
    world.upsert(SourceKind.NODES, make_node("node-3"))
    world.fail_source(SourceKind.NODES, "forbidden", permanent=True)
    assert [node.name for node in build_view(run, world).cordoned] == ["node-3"]
