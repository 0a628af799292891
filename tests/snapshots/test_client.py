"""The `--help` of every command, and the output of `zktui probe`."""

from tests.unit.cli.parsers import PARSERS
from zktui.cli.handlers.probe import format_gap
from zktui.core.interfaces import ProbeGap


def test_help(snapshot, monkeypatch):
    monkeypatch.setenv("COLUMNS", "100")
    monkeypatch.setenv("PYTHON_COLORS", "0")
    assert "\n".join(f"$ {name} --help\n{parser.format_help()}" for name, parser in PARSERS.items()) == snapshot


def test_probe_gaps(snapshot):
    gaps = (
        ProbeGap(0.0, 1.25, "zk-0", "zk-0", "zk-1", "connection lost"),
        ProbeGap(0.0, 68.0, "zk-2", "", "", "connection refused"),
    )
    assert [format_gap(gap).partition("  ")[2] for gap in gaps] == snapshot
