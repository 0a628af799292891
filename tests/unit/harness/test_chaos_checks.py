"""Tests that the chaos tier recognizes the program's real output, so that a rewording cannot disable its checks."""

from tests.chaos.workloads import CRASH_PATTERN
from zktui.demo.storage.errors import new_internal_error
from zktui.tui.operations.operation import CRASH_MESSAGE
from zktui.util.crash_report import report_crash


def test_crash_pattern_matches_only_defects_in_zktui(tmp_path, capfd):
    report_crash(KeyError("key"), tmp_path)
    for message in (capfd.readouterr().err, CRASH_MESSAGE):
        assert CRASH_PATTERN.search(message)
    assert not CRASH_PATTERN.search(str(new_internal_error("etcd is down")))
