"""`make demo` without a terminal."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE

ROOT = Path(__file__).parents[2]


@pytest.mark.sample
def test_demo_drains_the_node_of_the_leader_and_leaves_nothing_behind(tmp_path):
    env = os.environ | {"TMPDIR": str(tmp_path), "XDG_STATE_HOME": str(tmp_path / "state")}

    output = subprocess.check_output(
        [sys.executable, "-m", "scripts.demo"],
        stdin=subprocess.DEVNULL,
        cwd=ROOT,
        env=env,
        text=True,
        timeout=CLUSTER_DEADLINE,
    )

    commands = [line.split()[2] for line in output.splitlines() if line.startswith("$ zktui ")]
    assert commands == ["status", "maintain", "runs"]
    assert "Leader changed" in output
    assert "## Summary" in output
    assert list(tmp_path.iterdir()) == []
