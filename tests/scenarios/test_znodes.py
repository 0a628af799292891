"""The znode browser, driven by keys against real ZooKeeper servers: null and empty data, editing and undo."""

import sys
import uuid
from pathlib import Path
from typing import Any, cast

import pytest

from tests.scenarios.cluster import ScenarioCluster, has_tool
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import wait_for_healthy
from tests.scenarios.znode_client import ZnodeTestClient


def test_browser_distinguishes_null_from_empty_data(
    cluster: ScenarioCluster, znodes: ZnodeTestClient, folder: Path
) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    member = wait_for_healthy(cluster)["members"][0]
    base = f"/nothing-{uuid.uuid4().hex[:8]}"
    znodes.create(member, base, cast(Any, None))  # kazoo sends it with the length -1, as `zkCli.sh create` does
    znodes.create(member, f"{base}/empty", b"")
    terminal = Terminal([sys.executable, "-m", "zktui"], cluster.build_env(), folder)
    try:
        terminal.wait_for_text("quorum 3/3", "via zk-")
        terminal.press("3")
        terminal.wait_for_text("g go to")
        terminal.press("g")
        terminal.wait_for_text("go to /")
        terminal.type(base)
        terminal.wait_for_text(f"go to {base}")
        terminal.press("Enter")
        terminal.wait_for_text(f"{base} · v0 · null", "No data (null).")
        terminal.press("s")
        terminal.wait_for_text("0 B, no data (null)")
        terminal.press("s", "Right", "Down")
        terminal.wait_for_text(f"{base}/empty · v0 · 0 B", "No data: 0 bytes.")
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()


@pytest.mark.sample
def test_value_is_edited_in_external_editor_and_undone(
    cluster: ScenarioCluster, znodes: ZnodeTestClient, folder: Path
) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    member = wait_for_healthy(cluster)["members"][0]
    base = f"/edited-{uuid.uuid4().hex[:8]}"
    znodes.create(member, base, b"red\nwine")
    editor = folder / "editor"
    editor.write_text('#!/bin/sh\necho "editing here"; read -r word; sed -i "s/red/$word/" "$1"\n')
    editor.chmod(0o755)
    terminal = Terminal([sys.executable, "-m", "zktui"], {**cluster.build_env(), "EDITOR": str(editor)}, folder)
    try:
        terminal.wait_for_text("quorum 3/3", "via zk-")
        terminal.press("3", "g")
        terminal.wait_for_text("go to /")
        terminal.type(base)
        terminal.press("Enter")
        terminal.wait_for_text(f"{base} · text · v0 · 8 B")
        terminal.press("E")
        terminal.wait_for_text("editing here")
        terminal.type("white")
        terminal.press("Enter")
        terminal.wait_for_prompt("-red", "+white")
        assert znodes.get(member, base) == b"red\nwine"
        terminal.press("y")
        terminal.wait_for_text(f"{base} · text · v1")
        assert znodes.get(member, base) == b"white\nwine"
        terminal.press("U")
        terminal.wait_for_prompt("Undo '", "y undo")
        terminal.press("y")
        terminal.wait_for_text(f"{base} · text · v2")
        assert znodes.get(member, base) == b"red\nwine"
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()
