"""Scripted runs of the state machine, with hooks that inject an event at a chosen moment."""

from collections.abc import Callable

from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, HOLDER, FaultProfile, Schedule, read_snapshot
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.journals import find_events
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.state.effects import CommandInput, Input, SnapshotInput
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.scope import SnapshotScope


class Scenario(Schedule):
    """A fault-free schedule that calls `hook` after each input, so that a test can inject events."""

    hook: Callable[[Scenario], None]
    snapshot_count: int = 0

    def deliver(self, engine: SimEngine, event: Input) -> None:
        self.snapshot_count += isinstance(event, SnapshotInput)
        super().deliver(engine, event)
        self.hook(self)

    @property
    def step(self) -> NodeStep:
        node = self.state.run.node
        return node.step if node is not None else NodeStep.PENDING

    def find_events(self, kind: str, code: str = "", **fields: object) -> list[JournalEvent]:
        return find_events(self.first_engine.journal, kind, code, **fields)

    def send_command(self, kind: CommandKind, gate: GateName | None = None, confirmation: str = "") -> None:
        super().deliver(self.first_engine, CommandInput(RunCommand(kind, gate, confirmation)))

    def send_uncordon(self, node: str) -> None:
        super().deliver(self.first_engine, CommandInput(RunCommand(CommandKind.UNCORDON, node=node)))


def trigger_once(
    condition: Callable[[Scenario], bool], action: Callable[[Scenario], None]
) -> Callable[[Scenario], None]:
    done: list[bool] = []

    def hook(scenario: Scenario) -> None:
        if not done and condition(scenario):
            done.append(True)
            action(scenario)

    return hook


def make_scenario(
    node_names: tuple[str, ...],
    hook: Callable[[Scenario], None] = lambda _: None,
    options: Options = FAST_OPTIONS,
    scenario_class: Callable[..., Scenario] = Scenario,
) -> Scenario:
    scenario = scenario_class(5, FaultProfile(), node_count=len(node_names), options=options, horizon=200)
    scope = SnapshotScope(
        (scenario.world.get_ensemble(),), tuple(scenario.world.nodes), for_gates=True, for_drain_filters=True
    )
    scenario.plan = build_plan(
        read_snapshot(scenario.world, scope), node_names, options, (scenario.world.get_ensemble(),)
    )
    scenario.state = create_state("run-1", scenario.plan, (scenario.world.get_ensemble(),), HOLDER)
    scenario.hook = hook
    return scenario


def at_step(step: NodeStep) -> Callable[[Scenario], bool]:
    return lambda s: s.step is step


def has_event(kind: str, code: str = "", **fields: object) -> Callable[[Scenario], bool]:
    return lambda s: bool(s.find_events(kind, code, **fields))


def combine_hooks(*hooks: Callable[[Scenario], None]) -> Callable[[Scenario], None]:
    def run_hooks(scenario: Scenario) -> None:
        for hook in hooks:
            hook(scenario)

    return run_hooks


def auto_resume() -> Callable[[Scenario], None]:
    """Return a hook that resumes the run whenever it is paused."""

    def hook(scenario: Scenario) -> None:
        if scenario.state.run.status is RunStatus.PAUSED:
            scenario.send_command(CommandKind.RESUME)

    return hook
