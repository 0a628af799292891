"""The text output of `zktui drill`."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_statefulset
from zktui.cli.handlers.drill import build_event_printer, format_process_outcome, format_process_review
from zktui.cli.handlers.where import format_unfinished_drill
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import Gate, GateName, GateStatus, JournalEvent
from zktui.operations.drills.model import ProcessOutcome, ProcessReview
from zktui.operations.drills.storage_recovery import DrillRecovery

ENSEMBLE = Ensemble(make_statefulset(), "zookeeper")
REJOINED_OUTCOME = ProcessOutcome(
    "zk-1",
    True,
    Path("/state/drills/1-process.jsonl"),
    stopped=0.2,
    elected=0.9,
    restarted=1.4,
    ready=4.0,
    rejoined=5.25,
    leader="zk-2",
    outage_seconds=0.75,
)


def test_process_outcome_shows_timings_and_error() -> None:
    assert format_process_outcome(REJOINED_OUTCOME).splitlines() == [
        "",
        "zk-1: silent after 0.2 s, another led after 0.9 s, started again after 1.4 s, Ready after 4.0 s, "
        "rejoined after 5.2 s",
        "without a quorum: 0.8 s; leader now: zk-2",
        "journal: /state/drills/1-process.jsonl",
    ]
    failed = replace(REJOINED_OUTCOME, rejoined=None, leader="", error="zk-1 did not rejoin within 300 s")
    assert format_process_outcome(failed).splitlines()[-2] == "zk-1 did not rejoin within 300 s."
    assert "leader now: none" in format_process_outcome(failed)


def test_process_review_shows_gates_and_obstacles() -> None:
    gates = (
        Gate(GateName.QUORUM, GateStatus.BLOCKED, "1 of 3 serve without zk-1, majority is 2", 0.0),
        Gate(GateName.ALONE, GateStatus.OK, "no other disruption of members", 0.0),
    )
    text = format_process_review(ProcessReview(ENSEMBLE, "zk-1", None, True, gates, None, ("ps \x1b[31m",)))
    assert text.splitlines() == [
        "default/zk: end the server of zk-1 (the leader: an election follows)",
        "  ✗ quorum: 1 of 3 serve without zk-1, majority is 2",
        "  ✓ alone: no other disruption of members",
        "  ✗ ps ␛[31m",
    ]


def test_event_printer_writes_sanitized_text_and_jsonl(capsys: pytest.CaptureFixture[str]) -> None:
    event = JournalEvent(1, 0.0, "rejoined", "zk-1 is \x1b[2J back", data={"seconds": 5.25})
    build_event_printer("text")(event)
    build_event_printer("text")(replace(event, data={}))
    first, second = capsys.readouterr().out.splitlines()
    assert first.endswith("  zk-1 is ␛[2J back   +5.2 s")
    assert second.endswith("  zk-1 is ␛[2J back")
    build_event_printer("jsonl")(event)
    assert '"kind": "rejoined"' in capsys.readouterr().out


def test_interrupted_storage_drill_shows_recovery_commands(tmp_path: Path) -> None:
    kubectl = ("kubectl", "--context", "prod eu", "-n", "default")
    folder = tmp_path / "1-storage"
    recovery = DrillRecovery(
        folder, "default", "zk", "u", "/zktui-drill-1", "d", "zookeeper", "https://prod", kubectl, False, {}
    )
    lines = format_unfinished_drill(recovery).splitlines()
    assert lines[0] == "A storage drill of default/zk was interrupted."
    assert "zktui drill storage --finish" in lines[1]
    assert f"  kubectl --context 'prod eu' -n default create --save-config=false -f {folder}/statefulset.json" in lines
    assert lines[-1] == f"The same, explained: {folder}/BY-HAND.txt"
