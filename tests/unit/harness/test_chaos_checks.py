"""Tests that the chaos tier recognizes the program's real output, so that a rewording cannot disable its checks."""

from tests.chaos.workloads import CRASH_PATTERN, find_outcome
from zktui.cli.handlers.document import format_document
from zktui.demo.storage.errors import new_internal_error
from zktui.operations.rollout.documents import build_next_steps
from zktui.operations.summary import OperationResult
from zktui.tui.operations.operation import CRASH_MESSAGE
from zktui.util.crash_report import report_crash


def test_crash_pattern_matches_only_defects_in_zktui(tmp_path, capfd):
    report_crash(KeyError("key"), tmp_path)
    for message in (capfd.readouterr().err, CRASH_MESSAGE):
        assert CRASH_PATTERN.search(message)
    assert not CRASH_PATTERN.search(str(new_internal_error("etcd is down")))


def test_outcome_is_the_headline_of_a_result():
    result = OperationResult(False, "Rollout stopped.", (build_next_steps([("Resume", "zktui rollout resume")]),))
    assert find_outcome(f"zk-2: restarting\n{format_document(result.document)}\n").endswith("Rollout stopped.")
