"""Opens the operation screen on a fake operation or a simulated rollout."""

import asyncio
import dataclasses
from typing import Any

from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP
from tests.ui.helpers import get_app, read_screen, wait_for_paint, wait_until
from tests.unit.operations.rollout import simulator
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.operations.summary import OperationPreview, OperationResult, ProgressEvent
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.review import Review
from zktui.session import Session
from zktui.tui.operations.operation import ProgressCallback
from zktui.tui.operations.operation_screen import OperationScreen
from zktui.tui.operations.rollout import UpdateOperation
from zktui.tui.widgets.confirm import ConfirmScreen

WIDE = (120, 36)
NARROW = (80, 24)


def make_risk(code: str, text: str) -> Finding:
    """Return a stop that can be acknowledged."""
    return Finding.to_acknowledge(FindingLevel.STOP, text, f"To accept the risk, use --acknowledge {code}", code)


class FakeOperation:
    """An operation that blocks until the test sets `gate`, or until it is stopped."""

    title = "Restart of [/red]zk\x1b[2J"
    verb = "restart"
    can_stop = True

    def __init__(self, *findings: Finding, has_change: bool = True) -> None:
        self.preview = OperationPreview("zk-2 goes first", review=Review(findings=findings), has_change=has_change)
        self.result = OperationResult(True, "3 members were replaced.")
        self.prepare_count = 0
        self.confirmations: list[str] = []
        self.gate = asyncio.Event()
        self.stopped = False
        self.on_progress: ProgressCallback = lambda event: None

    async def prepare(self) -> OperationPreview:
        self.prepare_count += 1
        return self.preview

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        self.confirmations.append(confirmation)
        self.on_progress = on_progress
        on_progress(ProgressEvent(TIMESTAMP, "zk-2 goes."))
        await self.gate.wait()
        return OperationResult(False, "stopped on request.") if self.stopped else self.result

    def stop(self) -> None:
        self.stopped = True
        self.gate.set()


async def open_operation(pilot: Pilot[None], operation: FakeOperation) -> OperationScreen:
    await wait_for_paint(pilot)
    app = get_app(pilot)
    screen = OperationScreen(app.session, app.painter, app.diagnosis, app.operation_runner, operation)
    pilot.app.push_screen(screen)
    await wait_until(pilot, lambda: pilot.app.screen is screen and "zk-2" in read_screen(pilot))
    return screen


async def open_confirmation(pilot: Pilot[None]) -> None:
    await pilot.press("s")
    await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))


def make_rollout_service(session: Session, world: simulator.RolloutSimulator) -> RolloutService:
    clients = world.make_clients()
    fields: dict[str, Any] = {
        "cluster": clients.cluster,
        "members": clients.members,
        "clock": clients.clock,
        "objects": clients.objects,
    }
    service = dataclasses.replace(session, **fields).rollouts
    assert service is not None
    return service


def make_update(
    session: Session,
    world: simulator.RolloutSimulator,
    action: UpdateAction,
    resources: ResourceRequirements | None = None,
) -> UpdateOperation:
    return UpdateOperation(make_rollout_service(session, world), world.make_ensemble(), action, resources)


def list_codes(preview: OperationPreview) -> list[str]:
    return [problem.code for problem in preview.review.problems]
