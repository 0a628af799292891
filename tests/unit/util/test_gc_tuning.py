"""Tests that garbage collection is deferred during startup, and always resumes."""

import subprocess
import sys

import pytest

SCRIPT_TEMPLATE = """
from zktui.util import gc_tuning
import weakref
class Cycle:
    def __init__(self):
        self.itself = self
def is_collected_within(count):
    first = weakref.ref(Cycle())
    for _ in range(count):
        Cycle()
    return first() is None
gc_tuning.defer_collection()
assert not is_collected_within(4 * gc_tuning.RUNNING_THRESHOLD)
{}
assert is_collected_within(20 * gc_tuning.RUNNING_THRESHOLD)
"""


@pytest.mark.parametrize(
    "statement",
    [
        "gc_tuning.freeze_startup_objects(); assert not is_collected_within(4 * gc_tuning.RUNNING_THRESHOLD)",
        "is_collected_within(2 * gc_tuning.STARTUP_THRESHOLD)",
    ],
)
def test_collection_resumes_whether_or_not_end_of_startup_is_announced(statement):
    subprocess.run([sys.executable, "-c", SCRIPT_TEMPLATE.format(statement)], check=True)
