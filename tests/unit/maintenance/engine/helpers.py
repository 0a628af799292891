"""Helpers for engine tests: starting and awaiting runs, and changing the cluster from outside a run."""

from collections.abc import Callable

import pytest

from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, Schedule
from tests.unit.maintenance.sim.fakes import Harness
from zktui.core.advice.command_hints import ConnectionFlags
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import NodeStep, Run
from zktui.maintenance.rules.remediations import RemediationRejectedError
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.safety.model.gate import GateName


async def start_run(
    harness: Harness, nodes: tuple[str, ...], options: Options = FAST_OPTIONS, note: str = ""
) -> Engine:
    plan = await harness.run_until_complete(harness.service.review(nodes, options))
    assert plan.can_start, plan.stops
    return harness.service.start(plan, note)


async def wait_for_run_end(harness: Harness, timeout: float = 600) -> Run:
    assert harness.service.task is not None
    return await harness.run_until_complete(harness.service.task, timeout)


def engine_at_step(engine: Engine, step: NodeStep) -> Callable[[], bool]:
    """Return a condition that holds while the run's current node is at the step."""
    return lambda: engine.run.node is not None and engine.run.node.step is step


def raises_rejection(code: str, match: str | None = None):
    return pytest.raises(RemediationRejectedError, match=match, check=lambda error: error.code == code)


def delete_first_member(schedule: Schedule) -> None:
    """Simulate `kubectl delete pod zk-0`."""
    pod = schedule.world.find_pod("zk-0")
    assert pod is not None
    schedule.world.delete_pod(pod)


def uncordon_externally(schedule: Schedule, name: str) -> None:
    """Simulate `kubectl uncordon`."""
    schedule.world.kubectl_uncordon(name)


def list_advice(run: Run) -> list[str]:
    """Return the commands that the ending of a run suggests, in order."""
    steps = list_next_steps(run.id, run.outcome, ConnectionFlags())
    return [step.command for step in steps]


async def review(harness, *nodes):
    return await harness.run_until_complete(harness.service.review(nodes, FAST_OPTIONS))


def list_member_evictions(harness):
    return [call for call in harness.cluster.calls if call.startswith("evict zk")]


async def wait_for_shortage(harness, engine):
    """Wait for the closed quorum gate, and return its pod."""

    def find_pods():
        pods = engine.run.node.pods if engine.run.node else ()
        return [pod for pod in pods for gate in pod.gates if gate.name is GateName.QUORUM and gate.final]

    await harness.clock.advance_until(lambda: bool(find_pods()), 600)
    return find_pods()[0]
