"""Pyright rejects a wrong field in a change to a Struct. An upgrade of pyright or msgspec could silently end that."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from zktui.maintenance.state.run_state import StepContext

ROOT = Path(__file__).parents[3]
HEADER = [
    "from zktui.maintenance.state.run_state import StepContext",
    "from zktui.util.structs import replace",
    "def change(ctx: StepContext) -> None:",
]
KEYS = {"update_pod": '"uid-1", ', "update_named_node": '"node-1", '}
RIGHT = [
    'ctx.update_drain(evicted=frozenset({"uid-1"}))',
    'ctx.update_pod("uid-1", note="")',
    "replace(ctx.run, current=1)",
]
WRONG = [
    'ctx.update_drain(evicted="uid-1")',
    'ctx.update_pod("uid-1", step="gate")',
    'ctx.start_wait("node-1 cordoned")',
    'replace(ctx.run, current="1")',
    "replace(ctx.run, no_such_field=1)",
    *(f"ctx.{name}({KEYS.get(name, '')}no_such_field=1)" for name in dir(StepContext) if name.startswith("update")),
]


@pytest.mark.slow
def test_wrong_field_name_or_type_is_a_type_error(tmp_path):
    lines, file = [*HEADER, *(f"    {call}" for call in (*RIGHT, *WRONG))], tmp_path / "changes.py"
    file.write_text("\n".join(lines))
    options = ["--outputjson", "--pythonpath", sys.executable]
    command = [sys.executable, "-m", "pyright", *options, file]
    output = subprocess.run(command, cwd=ROOT, capture_output=True, check=False, timeout=3 * DEADLINE).stdout
    errors = json.loads(output)["generalDiagnostics"]
    assert {lines[error["range"]["start"]["line"]].strip() for error in errors} == set(WRONG)
