"""The znode browser on real ZooKeeper servers, by keys: znodes that hold nothing, in both ways."""

from __future__ import annotations

import sys
import uuid
from pathlib import Path
from typing import Any, cast

import pytest

from tests.scenarios.cluster import Stage, has
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import whole
from tests.scenarios.znode_client import Znodes


def test_the_cursor_rests_on_null_and_on_empty_data(stage: Stage, znodes: Znodes, folder: Path) -> None:
    if not has("tmux"):
        pytest.skip("tmux is not on the PATH")
    member = whole(stage)["members"][0]
    base = f"/nothing-{uuid.uuid4().hex[:8]}"
    znodes.create(member, base, cast(Any, None))  # kazoo sends it with the length -1, as `zkCli.sh create` does
    znodes.create(member, f"{base}/empty", b"")
    terminal = Terminal([sys.executable, "-m", "zktui"], stage.environment(), folder)
    try:
        terminal.wait("quorum 3/3", "by zk-")
        terminal.press("3")
        terminal.wait("g go to")
        terminal.press("g")
        terminal.wait("go to /")
        terminal.type(base)
        terminal.wait(f"go to {base}")
        terminal.press("Enter")
        terminal.wait(f"{base} · v0 · null", "No data (null).")
        terminal.press("s")
        terminal.wait("0 B, no data (null)")
        terminal.press("s", "Right", "Down")
        terminal.wait(f"{base}/empty · v0 · 0 B", "No data: 0 bytes.")
        terminal.press("q")
        assert terminal.exit_code() == 0
    finally:
        terminal.close()


@pytest.mark.sample
def test_a_value_is_edited_in_the_users_own_editor_and_put_back(stage: Stage, znodes: Znodes, folder: Path) -> None:
    if not has("tmux"):
        pytest.skip("tmux is not on the PATH")
    member = whole(stage)["members"][0]
    base = f"/edited-{uuid.uuid4().hex[:8]}"
    znodes.create(member, base, b"red\nwine")
    editor = folder / "editor"
    editor.write_text('#!/bin/sh\necho "editing here"; read -r word; sed -i "s/red/$word/" "$1"\n')
    editor.chmod(0o755)
    terminal = Terminal([sys.executable, "-m", "zktui"], {**stage.environment(), "EDITOR": str(editor)}, folder)
    try:
        terminal.wait("quorum 3/3", "by zk-")
        terminal.press("3", "g")
        terminal.wait("go to /")
        terminal.type(base)
        terminal.press("Enter")
        terminal.wait(f"{base} · text · v0 · 8 B")
        terminal.press("E")
        terminal.wait("editing here")
        terminal.type("white")
        terminal.press("Enter")
        terminal.wait("-red", "+white")
        assert znodes.get(member, base) == b"red\nwine"
        terminal.press("y")
        terminal.wait(f"{base} · text · v1")
        assert znodes.get(member, base) == b"white\nwine"
        terminal.press("U")
        terminal.wait("Undo the last change?")
        terminal.press("y")
        terminal.wait(f"{base} · text · v2")
        assert znodes.get(member, base) == b"red\nwine"
        terminal.press("q")
        assert terminal.exit_code() == 0
    finally:
        terminal.close()
