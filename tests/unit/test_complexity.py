"""The safety code stays simple enough to be compared with docs/maintenance.md."""

from pathlib import Path

import pytest
from radon.complexity import add_inner_blocks, cc_visit
from radon.visitors import Function

import zktui

MAX_COMPLEXITY = 25


@pytest.mark.parametrize("package", ["core/zookeeper", "maintenance"])
def test_no_function_is_too_complex(package):
    files = (Path(zktui.__file__).parent / package).rglob("*.py")
    blocks = ((file, block) for file in files for block in add_inner_blocks(cc_visit(file.read_text("utf-8"))))
    complexities = {f"{file.name}: {b.fullname}": b.complexity for file, b in blocks if isinstance(b, Function)}
    assert complexities
    assert {name: value for name, value in complexities.items() if value > MAX_COMPLEXITY} == {}
