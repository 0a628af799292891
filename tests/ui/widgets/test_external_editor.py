"""The file that the user's own editor leaves behind."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from zktui.tui.widgets import external_editor


def enlarge(path):
    os.truncate(path, external_editor.MAX_EDITED_BYTES + 1)


@pytest.mark.parametrize("edit", [enlarge, Path.unlink])
async def test_unreadable_result_is_reported_and_discarded(edit, monkeypatch):
    async def run_editor(_app, argv):
        edit(Path(argv[-1]))
        return SimpleNamespace(code=0)

    monkeypatch.setenv("VISUAL", "true")
    monkeypatch.setattr(external_editor, "run_in_terminal", run_editor)
    notices = []
    app = SimpleNamespace(notify=lambda message, **_: notices.append(message))

    assert await external_editor.edit_text(app, "before", "value") == "before"
    assert len(notices) == 1
