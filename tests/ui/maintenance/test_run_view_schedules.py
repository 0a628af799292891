"""Seeded runs with faults through the real state machine, in which the run screen must never contradict itself.

The simulated cluster is the judge of what is true, also for a while after the run has ended.
"""

from collections import Counter
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.ui.helpers import join_rows
from tests.unit.maintenance.engine.work_helpers import advance_time
from tests.unit.maintenance.schedules.mixes import MIXES
from tests.unit.maintenance.schedules.node_work import WorkSchedule
from tests.unit.maintenance.schedules.runner import Schedule
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, Reset, SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.readers.store import Store
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.tui.maintenance.panels import details, header, pdb
from zktui.tui.maintenance.panels.move_state import MoveStatus
from zktui.tui.maintenance.panels.node_state import Status, StepKind
from zktui.tui.maintenance.panels.run_view import RunInputs, build_run_view, find_timeout_start
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.support.format import measure_cell
from zktui.util.short_names import ShortNames

SEEDS = [(mix, seed) for mix in ("calm", "stormy", "worst") for seed in range(8)] + [("stormy", 24)]
"""The last one skips a node while its pods are terminating."""
CHECK_INTERVAL = 2.0
"""The view is checked at each change of a step, and otherwise at this interval."""


def read_cluster(world):
    """Return the view that the watches and the poller would have of the world."""
    worlds, now = [world, *world.neighbors], world.now
    store = Store(SimpleNamespace(now=lambda: now, timestamp=lambda: world.timestamp))
    store.apply(
        (
            Reset(SourceKind.NODES, tuple(map(world.to_api_node, world.nodes.values())), now),
            Reset(SourceKind.PODS, tuple(w.to_api_pod(pod) for w in worlds for pod in w.list_members()), now),
            Reset(SourceKind.STATEFULSETS, tuple(w.get_statefulset() for w in worlds), now),
            Reset(SourceKind.BUDGETS, tuple(w.get_budget() for w in worlds if w.budget_count), now),
        )
    )
    for w in worlds:
        key, reports = w.get_ensemble().key, tuple(replace(w.get_report(pod), at=now) for pod in w.list_members())
        store.apply((ConfigUpdate(key, w.get_config(), "", now), PollResult(key, reports, now)))
    return store.get_view()


def check_members(view, world, seen):
    worlds = {w.get_ensemble().key: w for w in (world, *world.neighbors)}
    for ensemble in view.ensembles:
        w, quorum, chips = worlds[ensemble.key], ensemble.quorum, ensemble.chips
        serving = {pod.name: pod.uid for pod in w.list_members() if w.get_report(pod).mode.is_serving}
        up, evicted = {chip.name for chip in chips if chip.is_up}, {m.pod.key.uid for m in view.moves}
        assert {name for name, uid in serving.items() if uid not in evicted} <= up <= set(serving)
        assert len({chip.name for chip in chips}) == len(chips)
        assert sum(chip.is_up and chip.is_voter for chip in chips) == quorum.serving
        if ensemble.severity is Severity.SAFE:
            assert all(chip.is_up for chip in chips) and not ensemble.cause
        if ensemble.severity is Severity.BLOCKED and quorum.health is QuorumHealth.QUORUM:
            seen["unplanned loss"] += 1
            assert any(chip.name in ensemble.cause for chip in chips if not chip.is_up)
        if quorum.health is QuorumHealth.NO_QUORUM and not view.run.status.has_ended and not view.run.aborting:
            seen["no quorum"] += 1
            assert view.headline.label == "NO QUORUM"
        for move in (move for move in view.moves if move.pod.ensemble == ensemble.key):
            is_replacement_up = serving.get(move.name) not in (None, move.pod.key.uid)
            if move.status is not MoveStatus.REJOINED:
                assert (move.status is MoveStatus.UP) is is_replacement_up
                assert next(chip for chip in chips if chip.name == move.name).is_moving
            seen["up after the end"] += view.run.status.has_ended and move.status is MoveStatus.UP


def check_nodes(view, world, seen):
    has_ended = view.run.status.has_ended
    active = [node for node in view.nodes if any(step.status is Status.ACTIVE for step in node.steps)]
    assert active in ([], [view.current] * (not has_ended))
    for node in view.nodes:
        done = {step.kind for step in node.steps if step.status is Status.DONE}
        assert sum(step.status is Status.ACTIVE for step in node.steps) <= 1
        if StepKind.SYNC in done:
            assert all(pod.step in (PodStep.REJOINED, PodStep.SKIPPED) for pod in node.node.pods if pod.member)
        if StepKind.DRAIN in done:
            assert all(pod.step.is_deleted or pod.step is PodStep.IGNORED for pod in node.node.pods)
        if node.status is Status.DONE:
            assert (
                all(move.status is MoveStatus.REJOINED for move in node.moves)
                or node.node.step is not NodeStep.VERIFIED
            )
        assert StepKind.UNCORDON not in done or node.name not in [cordoned.name for cordoned in view.cordoned]
        seen["stopped before the rejoin"] += has_ended and any(move.is_missing for move in node.moves)
    if has_ended:
        nodes = map(world.to_api_node, world.nodes.values())
        own = {n.name for n in nodes if n.unschedulable and n.annotations.get(RUN_ANNOTATION) == view.run.id}
        assert {node.name for node in view.cordoned} == own & set(view.run.cordoned)
        assert ("uncordon" in view.offers.actions) is bool(view.cordoned)
        seen["left cordoned"] += bool(view.cordoned)
    assert 0 <= view.progress <= 1
    assert view.run.status is not RunStatus.DONE or view.progress == 1


def check_view(run, world, seen):
    view = build_run_view(RunInputs(run, read_cluster(world), world.now, world.timestamp))
    check_members(view, world, seen)
    check_nodes(view, world, seen)
    if view.headline.severity is Severity.SAFE and not run.status.has_ended:
        assert not any(move.is_missing for move in view.moves) and not run.blocked_gates
    assert view.headline.message in join_rows(details.build_rows(view, view.current, 77, compact=True))
    lines = [*header.build_ensemble_lines(view, 78, 4, ShortNames()), header.build_progress_line(view, 78)]
    assert max(map(measure_cell, lines)) <= 78
    assert len(pdb.build_rows(view, 23, 5)) <= 5


class WatchedSchedule(Schedule):
    """A schedule whose first run is on the screen."""

    seen = None
    _checked = (0.0, None)

    def deliver(self, engine, event):
        super().deliver(engine, event)
        run = self.state.run
        steps = (run.status, [(node.step, [pod.step for pod in node.pods]) for node in run.nodes])
        if steps != self._checked[1] or self.now - self._checked[0] >= CHECK_INTERVAL:
            self._checked = (self.now, steps)
            check_view(run, self.world, self.seen)


@pytest.mark.slow
def test_view_never_contradicts_itself_or_the_cluster():
    seen = Counter()
    for mix, seed in SEEDS:
        schedule = WatchedSchedule(seed, MIXES[mix], randomized=True, horizon=(12.0, 25.0, 60.0)[seed % 3])
        schedule.seen = seen
        try:
            for _ in range(4 if schedule.run().engines else 0):
                schedule.world.advance(schedule.world.now + 8)
                check_view(schedule.state.run, schedule.world, seen)
        except AssertionError as error:
            error.add_note(f"schedule {mix}:{seed} at {schedule.world.now:.1f}s")
            raise
    assert set(+seen) == {
        "unplanned loss",
        "no quorum",
        "up after the end",
        "stopped before the rejoin",
        "left cordoned",
    }


class TimedWorkSchedule(WorkSchedule):
    comparisons = 0

    async def _act(self):
        engine, clock = self.harness.service.engine, self.harness.clock
        inputs = RunInputs(engine.run, read_cluster(self.world), clock.now(), clock.timestamp())
        view = build_run_view(replace(inputs, timeout_started=find_timeout_start(engine.journal.events)))
        started = (
            engine._state.wait_started.get(WaitKey(Awaited.WORK, engine.run.node.name)) if engine.run.node else None
        )
        if view.time_left is not None and started is not None and not self.harness.service.task.done():
            self.comparisons += 1
            assert view.time_left == pytest.approx(max(0, self.options.hold_timeout - (clock.now() - started)), abs=1)
        await super()._act()
        await advance_time(self.harness, 0.5)


@pytest.mark.slow
async def test_countdown_agrees_with_the_engines_hold_timeout(tmp_path):
    """The screen derives the deadline from the journal, across pauses, retries and resumes."""
    schedules = [TimedWorkSchedule(tmp_path / str(seed), seed) for seed in range(6)]
    for schedule in schedules:
        await schedule.run()
    assert sum(schedule.comparisons for schedule in schedules) >= 20
