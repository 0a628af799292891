"""Tests for drills on the screen: the review, the typed confirmation, progress and results."""

from __future__ import annotations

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
    join_rows,
    list_notifications,
    read_screen,
    wait_for_paint,
    wait_until,
)
from tests.unit.core.builders import make_statefulset
from zktui.core.zookeeper.processes import Process
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Gate, GateName, GateStatus, JournalEvent
from zktui.operations.drills.model import (
    DrillEventCallback,
    ProcessOutcome,
    ProcessReview,
    StorageOutcome,
    StorageReview,
)
from zktui.operations.drills.service import DrillService
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.drill import FinishDrillOperation, ProcessDrillOperation, StorageDrillOperation
from zktui.tui.operations.operation_screen import OperationScreen
from zktui.tui.operations.palette import iter_operation_commands
from zktui.tui.widgets.confirm import ConfirmScreen

ENSEMBLE = Ensemble(make_statefulset(), "zookeeper")
OPEN_GATE = Gate(GateName.QUORUM, GateStatus.OK, "2 of 3 serve without zk-0, majority is 2", 0.0)
BLOCKED_GATE = Gate(GateName.BUDGET, GateStatus.BLOCKED, "zk-pdb allows 0", 0.0)
SERVER_PROCESS = Process("zookeeper", 7, 1, "java QuorumPeerMain")
OUTCOME = ProcessOutcome("zk-0", True, Path("/state/drills/p.jsonl"))


class FakeDrillService:
    read_only = False
    read_only_reason = "zktui is read-only here."

    def __init__(self) -> None:
        self.unfinished: tuple[DrillRecovery, ...] = ()
        self.gates: tuple[Gate, ...] = (OPEN_GATE,)
        self.process_outcome = replace(
            OUTCOME, stopped=0.4, elected=1.2, restarted=2.0, ready=9.0, rejoined=6.1, outage_seconds=0.8
        )
        self.storage_outcome = StorageOutcome("zk", Path("/state/drills/s"), 0.5, 0.9, 4.0, ("zk-0", "zk-1", "zk-2"))
        self.reject_start = False
        self.confirmations: list[str] = []
        self.accept_outage_flags: list[bool] = []

    async def review_process(self, ensemble: Ensemble, member: str) -> ProcessReview:
        return ProcessReview(ensemble, member, None, True, self.gates, SERVER_PROCESS)

    async def run_process_drill(
        self, review: ProcessReview, confirmation: str, on_event: DrillEventCallback, *, acknowledged: frozenset[str]
    ) -> ProcessOutcome:
        self.confirmations.append(confirmation)
        if self.reject_start:
            raise RunStartError("ann@desk holds the lease.", "zktui where")
        on_event(JournalEvent(1, TIMESTAMP, "restarted", "zk-0 was started again", data={"seconds": 2.04}))
        return self.process_outcome

    async def review_storage(
        self, ensemble: Ensemble, *, orphan: bool = True, accept_outage: bool = False
    ) -> StorageReview:
        self.accept_outage_flags.append(accept_outage)
        return StorageReview(ensemble, orphan, {}, remarks=("its volumes are Retain",))

    async def run_storage_drill(
        self,
        review: StorageReview,
        confirmation: str,
        on_event: DrillEventCallback,
        *,
        accept_outage: bool = False,
        acknowledged: frozenset[str],
    ) -> StorageOutcome:
        self.confirmations.append(confirmation)
        self.accept_outage_flags.append(accept_outage)
        return self.storage_outcome

    def list_unfinished(self) -> tuple[DrillRecovery, ...]:
        return self.unfinished

    async def finish(self, recovery: DrillRecovery, on_event: DrillEventCallback) -> StorageOutcome:
        self.confirmations.append(recovery.name)
        if self.reject_start:
            raise RunStartError("The drill is under way on this machine.", "Wait for its end.")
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
    assert (preview.confirmation, preview.can_start, preview.obstacles) == ("zk-0", True, ())
    assert "It leads: an election follows." in join_rows(preview.rows)
    assert "✓ quorum  2 of 3 serve without zk-0" in join_rows(preview.rows)
    assert not operation.can_stop
    result = await operation.execute("zk-0", lambda timestamp, text: lines.append(text))
    assert drills.confirmations == ["zk-0"]
    assert lines == ["zk-0 was started again   +2.0 s"]
    assert result.succeeded
    assert result.text == (
        "zk-0: silent after 0.4 s, elected after 1.2 s, restarted after 2.0 s, rejoined after 6.1 s; "
        "below majority 0.8 s."
    )


async def test_blocked_gate_prevents_process_drill() -> None:
    drills = FakeDrillService()
    drills.gates = (BLOCKED_GATE,)
    preview = await make_process_drill(drills).prepare()
    assert (preview.can_start, preview.obstacles) == (False, ("budget: zk-pdb allows 0",))


async def test_failure_names_journal_and_rejection_gives_hint() -> None:
    drills = FakeDrillService()
    drills.process_outcome = replace(OUTCOME, error="zk-0 did not rejoin within 300 s")
    operation = make_process_drill(drills)
    await operation.prepare()
    result = await operation.execute("zk-0", lambda timestamp, text: None)
    assert not result.succeeded
    assert result.text == "zk-0 did not rejoin within 300 s. Journal: /state/drills/p.jsonl"
    drills.reject_start = True
    result = await operation.execute("zk-0", lambda timestamp, text: None)
    assert (result.succeeded, result.text) == (False, "ann@desk holds the lease. zktui where")


async def test_read_only_mode_prevents_both_drills() -> None:
    drills = FakeDrillService()
    drills.read_only = True
    for operation in (make_process_drill(drills), make_storage_drill(drills)):
        preview = await operation.prepare()
        assert not preview.can_start
        assert preview.obstacles == ("zktui is read-only here",)


@pytest.mark.parametrize("orphan", [True, False])
async def test_storage_drill_with_and_without_orphaning_pods(orphan: bool) -> None:
    drills = FakeDrillService()
    operation = make_storage_drill(drills, orphan=orphan)
    preview = await operation.prepare()
    assert preview.confirmation == "zk"
    assert ("no ZooKeeper until they are back" in join_rows(preview.rows)) is not orphan
    assert "its volumes are Retain" in join_rows(preview.rows)
    result = await operation.execute("zk", lambda timestamp, text: None)
    assert result.succeeded
    assert result.text == "zk-0, zk-1, zk-2 have what was written before; all serve again after 4.0 s."
    assert drills.accept_outage_flags == [not orphan, not orphan]
    drills.storage_outcome = replace(drills.storage_outcome, missing=("zk-2: no node /zktui",))
    result = await operation.execute("zk", lambda timestamp, text: None)
    assert not result.succeeded
    assert "zk-2: no node /zktui The way back: /state/drills/s" in result.text


async def test_drill_from_palette_requires_typed_member_name(session: Session) -> None:
    drills = FakeDrillService()
    session = dataclasses.replace(session, make_drills=lambda: cast(DrillService, drills))

    def is_on_screen(pilot: Pilot[None], screen_type: type) -> bool:
        return isinstance(pilot.app.screen, screen_type)

    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        commands = {c.title: c for c in get_main_screen(pilot).get_palette_commands()}
        assert len([title for title in commands if title.startswith("Drill: ")]) == 5
        commands["Drill: end the server of zk-0"].callback()
        await wait_until(pilot, lambda: is_on_screen(pilot, OperationScreen) and "Gates" in read_screen(pilot))
        await pilot.press("s")
        await wait_until(pilot, lambda: is_on_screen(pilot, ConfirmScreen))
        await pilot.press("y", "enter")
        assert drills.confirmations == []
        await pilot.press("backspace", *"zk-0", "enter")
        await wait_until(pilot, lambda: "✓ zk-0: silent after" in read_screen(pilot))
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
    assert (preview.confirmation, preview.can_start, preview.obstacles) == ("", True, ())
    assert "StatefulSet default/zk is not there it is created again" in join_rows(preview.rows)
    assert f"kubectl create --save-config=false -f {tmp_path}/statefulset.json" in join_rows(preview.rows)
    result = await operation.execute("", lambda timestamp, text: lines.append(text))
    assert (drills.confirmations, lines) == (["zk"], ["zk is there again   +0.5 s"])
    assert result.text == "zk-0, zk-1, zk-2 have what was written before; all serve again after 4.0 s."
    drills.storage_outcome = replace(drills.storage_outcome, data_checked=False)
    result = await operation.execute("", lambda timestamp, text: None)
    assert result.succeeded
    assert result.text.startswith("Nothing was left to find")
    drills.reject_start = True
    result = await operation.execute("", lambda timestamp, text: None)
    assert (result.succeeded, result.text) == (False, "The drill is under way on this machine. Wait for its end.")
    drills.read_only = True
    assert not (await operation.prepare()).can_start


async def test_palette_offers_to_finish_drill_without_ensemble(
    session: Session, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    drills = FakeDrillService()
    drills.unfinished = (make_recovery(tmp_path),)
    monkeypatch.setattr("zktui.operations.drills.storage_recovery.list_unfinished_drills", lambda *_: drills.unfinished)
    session = dataclasses.replace(session, make_drills=lambda: cast(DrillService, drills))
    title = "Drill: finish the one of default/zk that was cut off"
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        notifications = list_notifications(pilot)
        assert notifications == ["A storage drill of default/zk was cut off. : offers its end."]
        assert title in [command.title for command in get_main_screen(pilot).get_palette_commands()]
        app = get_app(pilot)
        commands_without_ensemble = iter_operation_commands(
            cast("App[object]", app), session, app.painter, app.operation_runner, None
        )
        commands = {command.title: command for command in commands_without_ensemble}
        commands[title].callback()
        await wait_until(pilot, lambda: "is read through every member" in read_screen(pilot))
        await pilot.press("s")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await wait_until(pilot, lambda: "✓ zk-0, zk-1, zk-2 have what was written before" in read_screen(pilot))
