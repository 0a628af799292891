"""`zktui --plain` answers `?` itself."""

from __future__ import annotations

from tests.ui.fakes import FakeWorld
from zktui.cli.handlers import plain


async def test_question_mark_lists_commands_without_running_one(tmp_path, monkeypatch, capsys, snapshot):
    lines = iter([" ? ", "quit"])

    async def read_line():
        return next(lines)

    monkeypatch.setattr(plain, "read_line", read_line)
    monkeypatch.delattr(plain.PlainShell, "_run_command")
    world = FakeWorld()
    world.set_ensemble()
    assert await plain.PlainShell(world.make_session(tmp_path)).run() == 0
    out = capsys.readouterr().out
    assert plain.HELP_TEXT in out
    assert out == snapshot
