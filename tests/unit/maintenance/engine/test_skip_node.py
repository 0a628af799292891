"""Tests of skipping a node: nothing more is evicted from it, and the run's own cordon is removed."""

from collections.abc import Callable
from dataclasses import dataclass, field

import pytest

from tests.unit.maintenance.cases import unpack_evictions
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.journals import find_events
from tests.unit.maintenance.sim.killed_runs import FAST_OPTIONS, KillSchedule, run_schedule
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep
from zktui.maintenance.state.effects import CordonNode, Input
from zktui.safety.lease.run_header import RunStatus


@dataclass
class SkipSchedule(KillSchedule):
    """A schedule in which the user sends one skip command as soon as `condition` holds."""

    condition: Callable[[SkipSchedule], bool] = lambda _: False
    kind: CommandKind = CommandKind.SKIP
    messages: list[str] = field(default_factory=list[str])

    def deliver(self, engine: SimEngine, event: Input) -> None:
        super().deliver(engine, event)
        if engine is self.first_engine and not self.messages and not engine.is_finished and self.condition(self):
            self.messages.append("skip")
            engine.send_command(self.kind)
            self.messages.append(engine.state.run.message)

    @property
    def step(self) -> NodeStep | None:
        node = self.state.run.node
        return node.step if node is not None else None

    def list_evicted_names(self) -> list[str]:
        return [key.name for key in self.world.evicted]


def run_with_skip(condition: Callable[[SkipSchedule], bool], **fields: object) -> SkipSchedule:
    schedule = SkipSchedule(11, options=FAST_OPTIONS, horizon=500, **fields)  # pyright: ignore[reportArgumentType]
    schedule.condition = condition
    run_schedule(schedule)
    assert schedule.messages, "nothing was skipped"
    return schedule


def at_step(step: NodeStep, node: str = "node-1") -> Callable[[SkipSchedule], bool]:
    def is_at_step(schedule: SkipSchedule) -> bool:
        current = schedule.state.run.node
        return current is not None and current.name == node and current.step is step

    return is_at_step


def while_evicting(name: str) -> Callable[[SkipSchedule], bool]:
    return lambda s: any(eviction.pod.name == name for eviction in unpack_evictions(s.state.pending_effect))


def assert_first_node_skipped(schedule: SkipSchedule) -> None:
    """Assert that nothing is left cordoned and that the second node was maintained normally."""
    run = schedule.state.run
    assert run.status is RunStatus.DONE, run.message
    assert not [n.name for n in schedule.world.nodes.values() if n.unschedulable]
    assert [n.step for n in run.nodes] == [NodeStep.SKIPPED, NodeStep.VERIFIED]
    assert f"{len(run.nodes) - 1}/{len(run.nodes)}" in run.reason and run.nodes[0].name in run.reason
    assert not run.cordoned
    assert schedule.world.has_quorum() and len(schedule.world.list_members()) == 3


@pytest.mark.parametrize("step", [NodeStep.PENDING, NodeStep.ACQUIRE])
def test_skip_before_cordon_leaves_node_untouched(step: NodeStep) -> None:
    schedule = run_with_skip(at_step(step))
    assert_first_node_skipped(schedule)
    assert "zk-0" not in schedule.list_evicted_names() and "web-1" not in schedule.list_evicted_names()
    assert not find_events(schedule.first_engine.journal, "cordon", node="node-1")


def test_skip_during_cordon_uncordons_at_once() -> None:
    schedule = run_with_skip(lambda s: isinstance(s.state.pending_effect, CordonNode))
    assert_first_node_skipped(schedule)
    assert "web-1" not in schedule.list_evicted_names()
    assert find_events(schedule.first_engine.journal, "uncordon", node="node-1", unschedulable=False)


def test_skip_during_drain_evicts_no_more_pods_from_node() -> None:
    """web-1 has been evicted, and zk-0 has not."""
    schedule = run_with_skip(lambda s: at_step(NodeStep.DRAIN)(s) and "web-1" in s.list_evicted_names())
    assert_first_node_skipped(schedule)
    assert schedule.list_evicted_names() == ["web-1", "web-2", "zk-1"]
    zk0 = next(p for p in schedule.state.run.nodes[0].pods if p.key.name == "zk-0")
    assert zk0.step is PodStep.SKIPPED


def test_skip_during_eviction_awaits_its_outcome_and_rejoin() -> None:
    schedule = run_with_skip(while_evicting("zk-0"))
    assert_first_node_skipped(schedule)
    assert schedule.list_evicted_names().count("zk-0") == 1
    journal = schedule.first_engine.journal
    uncordoned = journal.index(find_events(journal, "uncordon", node="node-1")[0])
    rejoined = journal.index(find_events(journal, "rejoined", pod="zk-0")[0])
    next_node = journal.index(find_events(journal, "claim", node="node-2")[0])
    assert uncordoned < rejoined < next_node


def test_skip_during_hold_uncordons_node() -> None:
    schedule = run_with_skip(at_step(NodeStep.HOLD))
    assert_first_node_skipped(schedule)
    assert "zk-0" in schedule.list_evicted_names()


@pytest.mark.parametrize("step", [NodeStep.UNCORDON, NodeStep.REJOIN])
def test_skip_is_rejected_once_uncordon_has_started(step: NodeStep) -> None:
    schedule = run_with_skip(at_step(step), spare_nodes=0)
    assert "node-1" in schedule.messages[1] and not find_events(schedule.first_engine.journal, "skip")
    assert [n.step for n in schedule.state.run.nodes] == [NodeStep.VERIFIED, NodeStep.VERIFIED]


def test_skip_is_acknowledged_at_once(snapshot) -> None:
    schedule = run_with_skip(at_step(NodeStep.DRAIN))
    assert schedule.messages[1] == snapshot


def test_skipping_last_node_ends_run() -> None:
    schedule = run_with_skip(at_step(NodeStep.ACQUIRE, "node-2"))
    assert schedule.state.run.status is RunStatus.DONE
    assert [n.step for n in schedule.state.run.nodes] == [NodeStep.VERIFIED, NodeStep.SKIPPED]


def test_skip_in_paused_run_takes_effect_on_resume(snapshot) -> None:
    schedule = SkipSchedule(11, options=FAST_OPTIONS, horizon=500)
    messages: list[str] = []

    def send_commands(s: SkipSchedule) -> bool:
        if at_step(NodeStep.DRAIN)(s) and not messages:
            messages.append("pause")
            s.first_engine.send_command(CommandKind.PAUSE)
            s.first_engine.send_command(CommandKind.SKIP)
            messages.append(s.state.run.message)
            s.call_at(s.now + 5, lambda: s.first_engine.send_command(CommandKind.RESUME))
        return False

    schedule.condition = send_commands
    run_schedule(schedule)
    assert_first_node_skipped(schedule)
    assert messages[1] == snapshot
    paused_at = next(float(line.split()[0]) for line in schedule.log if line.split()[2:3] == ["pause"])
    uncordoned_at = next(float(line.split()[0]) for line in schedule.log if line.split()[2:3] == ["uncordon"])
    assert uncordoned_at - paused_at >= 5, "the node was uncordoned while paused"


@pytest.mark.slow
def test_run_killed_during_skip_completes_after_resume() -> None:
    """The skip is recorded in the Lease."""
    baseline = run_with_skip(at_step(NodeStep.DRAIN))
    input_count = baseline.input_count
    for kill_at in range(12, input_count, 5):
        schedule = SkipSchedule(11, options=FAST_OPTIONS, horizon=500, kill_at=kill_at)
        schedule.condition = at_step(NodeStep.DRAIN)
        run_schedule(schedule)
        last = schedule.engines[-1]
        assert last.state.run.status is RunStatus.DONE, last.state.run.message
        assert not [n.name for n in schedule.world.nodes.values() if n.unschedulable]


def test_note_is_stored_in_run_and_journal() -> None:
    schedule = SkipSchedule(11, options=FAST_OPTIONS, horizon=500)
    done: list[bool] = []

    def send_note(s: SkipSchedule) -> bool:
        if at_step(NodeStep.HOLD)(s) and not done:
            done.append(True)
            s.first_engine.send_command(CommandKind.NOTE, text="the fan is loud\x1b[2J")
            assert s.state.run.note == "the fan is loud\x1b[2J"
        return False

    schedule.condition = send_note
    run_schedule(schedule)
    (event,) = [e for e in schedule.first_engine.journal if e.data.get("note")]
    assert event.kind == "note" and event.data["note"] == "the fan is loud\x1b[2J"
    assert schedule.state.run.note
