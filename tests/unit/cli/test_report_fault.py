"""A bug report shows where zktui failed, and contains no user data."""

from zktui import __version__
from zktui.cli import main
from zktui.util.crash_report import CrashReporter


def test_report_has_exception_types_and_locations_but_no_messages(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    try:
        try:
            {}["hunter2"]
        except KeyError as cause:
            raise ValueError("of prod.example.com\nhunter2") from cause
    except ValueError as error:
        CrashReporter(tmp_path / "zktui").add(error)
    assert main.main(["report-fault"]) == 0
    out = capsys.readouterr().out
    for expected in (
        f"zktui {__version__}\nPython 3.",
        "textual 8",
        "\nKeyError\n",
        "\nValueError\n",
        "  cli/test_rep",
    ):
        assert expected in out
    for private in ("hunter2", "example.com", str(tmp_path), __file__):
        assert private not in out
