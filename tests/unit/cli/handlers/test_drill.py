"""The output of `zktui drill`."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from zktui.cli.handlers.drill import StorageDrillRequest, _finish_interrupted, build_event_printer
from zktui.cli.handlers.where import format_unfinished_drill
from zktui.config.settings import Settings
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.safety.journal.event import JournalEvent


def test_event_printer_writes_sanitized_text_and_jsonl(capsys: pytest.CaptureFixture[str]) -> None:
    event = JournalEvent(1, 0.0, "rejoined", "zk-1 is \x1b[2J back", data={"seconds": 5.25})
    build_event_printer("text")(event)
    build_event_printer("text")(replace(event, data={}))
    first, second = capsys.readouterr().out.splitlines()
    assert first.endswith("  zk-1 is ␛[2J back (+5.2s)")
    assert second.endswith("  zk-1 is ␛[2J back")
    build_event_printer("jsonl")(event)
    assert '"kind": "rejoined"' in capsys.readouterr().out


def test_interrupted_storage_drill_shows_recovery_commands(tmp_path: Path) -> None:
    kubectl = ("kubectl", "--context", "prod eu", "-n", "default")
    folder = tmp_path / "1-storage"
    recovery = DrillRecovery(
        folder, "default", "zk", "u", "/zktui-drill-1", "d", "zookeeper", "https://prod", kubectl, False, {}
    )
    text = format_unfinished_drill(recovery)
    assert "default/zk" in text and "zktui drill storage --finish" in text
    assert f"kubectl --context 'prod eu' -n default create --save-config=false -f {folder}/statefulset.json" in text
    assert f"{folder}/BY-HAND.txt" in text


@pytest.mark.parametrize("output", ["text", "jsonl"])
async def test_with_nothing_to_finish_only_text_output_goes_to_stdout(capsys, output):
    assert (
        await _finish_interrupted(Mock(settings=Settings()), None, (), StorageDrillRequest(finish=True, output=output))
        == 0
    )
    captured = capsys.readouterr()
    assert (bool(captured.out), bool(captured.err)) == (output == "text", output == "jsonl")
