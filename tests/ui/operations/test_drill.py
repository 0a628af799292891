"""Tests for drills on the screen: the review, the typed confirmation, progress and results."""

import dataclasses
from pathlib import Path
from typing import cast

import pytest
from msgspec.structs import replace
from textual.app import App
from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP
from tests.ui.helpers import (
    get_app,
    get_main_screen,
    list_notifications,
    read_screen,
    wait_for_paint,
    wait_until,
)
from tests.ui.operations.driver import list_codes, make_risk
from tests.unit.core.builders import make_statefulset
from zktui.cli.handlers.document import format_document
from zktui.core.zookeeper.processes import Process
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills.model import (
    DrillEventCallback,
    ProcessOutcome,
    ProcessReview,
    StorageOutcome,
    StorageReview,
)
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.finding import Finding
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import Review
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.drill import FinishDrillOperation, ProcessDrillOperation, StorageDrillOperation
from zktui.tui.operations.operation_screen import OperationScreen
from zktui.tui.operations.palette import iter_operation_commands
from zktui.tui.widgets.confirm import ConfirmScreen

ENSEMBLE = Ensemble(make_statefulset(), "zookeeper")
OPEN_GATE = Gate(GateName.QUORUM, GateStatus.OK, "2 of 3 serve without zk-0, majority is 2", 0.0)
SERVER_PROCESS = Process("zookeeper", 7, 1, "java QuorumPeerMain")
OUTCOME = ProcessOutcome("zk-0", True, Path("/state/drills/p.jsonl"))


class FakeDrillService:
    read_only = False
    read_only_reason = "zktui is read-only here."

    def __init__(self) -> None:
        self.unfinished: tuple[DrillRecovery, ...] = ()
        self.safety = Review(gates=(OPEN_GATE,))
        self.process_outcome = replace(
            OUTCOME, stopped=0.4, elected=1.2, restarted=2.0, ready=9.0, rejoined=6.1, outage_seconds=0.8
        )
        self.storage_outcome = StorageOutcome("zk", Path("/state/drills/s"), 0.5, 0.9, 4.0, ("zk-0", "zk-1", "zk-2"))
        self.confirmations: list[str] = []
        self.accept_outage_flags: list[bool] = []

    async def review_process(self, ensemble: Ensemble, member: str) -> ProcessReview:
        return ProcessReview(ensemble, member, None, True, SERVER_PROCESS, self.safety)

    async def run_process_drill(
        self, review: ProcessReview, confirmation: str, on_event: DrillEventCallback
    ) -> ProcessOutcome:
        review.safety.require_start()
        self.confirmations.append(confirmation)
        on_event(JournalEvent(1, TIMESTAMP, "restarted", "zk-0 was started again", data={"seconds": 2.04}))
        return self.process_outcome

    async def review_storage(self, ensemble: Ensemble, options: StopOptions, *, orphan: bool) -> StorageReview:
        self.accept_outage_flags.append(options.accept_outage)
        return StorageReview(ensemble, orphan, {}, Review(options), remarks=("its volumes are Retain",))

    async def run_storage_drill(
        self, review: StorageReview, confirmation: str, on_event: DrillEventCallback
    ) -> StorageOutcome:
        self.confirmations.append(confirmation)
        self.accept_outage_flags.append(review.safety.options.accept_outage)
        return self.storage_outcome

    def list_unfinished(self) -> tuple[DrillRecovery, ...]:
        return self.unfinished

    async def finish(self, recovery: DrillRecovery, on_event: DrillEventCallback) -> StorageOutcome:
        self.confirmations.append(recovery.name)
        on_event(JournalEvent(1, TIMESTAMP, "applied", "zk is there again", data={"seconds": 0.5}))
        return self.storage_outcome


def make_process_drill(drills: FakeDrillService) -> ProcessDrillOperation:
    return ProcessDrillOperation(cast(DrillService, drills), ENSEMBLE, "zk-0")


def make_storage_drill(drills: FakeDrillService, *, orphan: bool = True) -> StorageDrillOperation:
    return StorageDrillOperation(cast(DrillService, drills), ENSEMBLE, orphan=orphan)


async def test_process_drill_shows_preview_progress_and_result() -> None:
    drills, lines = FakeDrillService(), list[str]()
    operation = make_process_drill(drills)
    preview = await operation.prepare()
    assert (preview.confirmation, preview.can_start, preview.review.problems) == ("zk-0", True, ())
    assert OPEN_GATE.evidence in format_document(preview.document)
    assert not operation.can_stop
    result = await operation.execute("zk-0", lambda event: lines.append(event.text))
    assert drills.confirmations == ["zk-0"]
    assert lines == ["zk-0 was started again (+2s)"]
    assert result.succeeded
    assert "6.1s" in result.text


async def test_blocker_prevents_process_drill() -> None:
    drills = FakeDrillService()
    drills.safety = Review(findings=(Finding.to_block("too-few-voters", "zk-2 is down"),))
    preview = await make_process_drill(drills).prepare()
    assert (preview.can_start, list_codes(preview)) == (False, ["too-few-voters"])


async def test_process_drill_runs_with_the_risks_that_the_screen_has_asked_about() -> None:
    drills = FakeDrillService()
    drills.safety = Review(findings=(make_risk("outage", "default/zk has only 1 voter"),))
    operation = make_process_drill(drills)
    assert (await operation.prepare()).review.missing_codes == ("outage",)
    assert (await operation.execute("zk-0", lambda event: None)).succeeded


async def test_failure_names_error_and_journal() -> None:
    drills = FakeDrillService()
    drills.process_outcome = replace(OUTCOME, error="zk-0 did not rejoin within 300 s")
    operation = make_process_drill(drills)
    await operation.prepare()
    result = await operation.execute("zk-0", lambda event: None)
    assert not result.succeeded
    assert drills.process_outcome.error in result.text
    assert str(OUTCOME.journal) in format_document(result.document)


async def test_read_only_mode_prevents_both_drills() -> None:
    drills = FakeDrillService()
    drills.read_only = True
    for operation in (make_process_drill(drills), make_storage_drill(drills)):
        preview = await operation.prepare()
        assert not preview.can_start
        assert list_codes(preview) == ["read-only"]


@pytest.mark.parametrize("orphan", [True, False])
async def test_storage_drill_with_and_without_orphaning_pods(orphan: bool) -> None:
    drills = FakeDrillService()
    operation = make_storage_drill(drills, orphan=orphan)
    preview = await operation.prepare()
    assert preview.confirmation == "zk"
    assert ("outage" in preview.summary) is not orphan
    assert "its volumes are Retain" in format_document(preview.document)
    result = await operation.execute("zk", lambda event: None)
    assert result.succeeded
    assert result.succeeded and "zk-2" in format_document(result.document)
    assert drills.accept_outage_flags == [not orphan, not orphan]
    drills.storage_outcome = replace(drills.storage_outcome, missing=("zk-2: no node /zktui",))
    result = await operation.execute("zk", lambda event: None)
    assert not result.succeeded
    assert all(text in format_document(result.document) for text in ("zk-2: no node /zktui", "/s/BY-HAND.txt"))


async def test_drill_from_palette_requires_typed_member_name(session: Session) -> None:
    drills = FakeDrillService()
    session = dataclasses.replace(session, make_drills=lambda: cast(DrillService, drills))

    def is_on_screen(pilot: Pilot[None], screen_type: type) -> bool:
        return isinstance(pilot.app.screen, screen_type)

    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        commands = {c.title: c for c in get_main_screen(pilot).get_palette_commands()}
        assert len([title for title in commands if title.startswith("Drill: ")]) == 5
        next(c for title, c in commands.items() if title.startswith("Drill: ") and "zk-0" in title).callback()
        await wait_until(pilot, lambda: is_on_screen(pilot, OperationScreen) and "SIGTERM" in read_screen(pilot))
        await pilot.press("s")
        await wait_until(pilot, lambda: is_on_screen(pilot, ConfirmScreen))
        await pilot.press("y", "enter")
        assert drills.confirmations == []
        await pilot.press("backspace", *"zk-0", "enter")
        await wait_until(pilot, lambda: "6.1s" in read_screen(pilot))
        assert drills.confirmations == ["zk-0"]


def make_recovery(folder: Path) -> DrillRecovery:
    return DrillRecovery(
        folder,
        "default",
        "zk",
        "uid-1",
        "/zktui-drill-1",
        "written",
        "zookeeper",
        "https://here",
        ("kubectl",),
        False,
        {},
    )


async def test_interrupted_drill_can_be_finished(tmp_path: Path) -> None:
    drills, lines = FakeDrillService(), list[str]()
    operation = FinishDrillOperation(cast(DrillService, drills), make_recovery(tmp_path))
    preview = await operation.prepare()
    assert (preview.confirmation, preview.can_start, preview.review.problems) == ("", True, ())
    assert f"kubectl create --save-config=false -f {tmp_path}/statefulset.json" in format_document(preview.document)
    result = await operation.execute("", lambda event: lines.append(event.text))
    assert (drills.confirmations, lines) == (["zk"], ["zk is there again (+0.5s)"])
    assert result.succeeded and "zk-2" in format_document(result.document)
    drills.storage_outcome = replace(drills.storage_outcome, data_checked=False)
    result = await operation.execute("", lambda event: None)
    assert result.succeeded
    assert "zk-2" not in format_document(result.document), "nothing was verified"
    drills.read_only = True
    assert not (await operation.prepare()).can_start


async def test_palette_offers_to_finish_drill_without_ensemble(
    session: Session, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    drills = FakeDrillService()
    drills.unfinished = (make_recovery(tmp_path),)
    monkeypatch.setattr("zktui.tui.screens.main.list_unfinished_drills", lambda *_: drills.unfinished)
    session = dataclasses.replace(session, make_drills=lambda: cast(DrillService, drills))
    title = "Drill: finish the interrupted storage drill on default/zk"
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        notifications = list_notifications(pilot)
        assert ["default/zk" in text for text in notifications] == [True]
        assert title in [command.title for command in get_main_screen(pilot).get_palette_commands()]
        app = get_app(pilot)
        commands_without_ensemble = iter_operation_commands(
            cast("App[object]", app), session, app.painter, app.diagnosis, app.operation_runner, None
        )
        commands = {command.title: command for command in commands_without_ensemble}
        commands[title].callback()
        await wait_until(pilot, lambda: "/zktui-drill-1" in read_screen(pilot))
        await pilot.press("s")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await wait_until(pilot, lambda: "/state/drills/s" in read_screen(pilot))
