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
def collected_within(count):
    first = weakref.ref(Cycle())
    for _ in range(count):
        Cycle()
    return first() is None
gc_tuning.start()
assert not collected_within(4 * gc_tuning.RUNNING)
{}
assert collected_within(20 * gc_tuning.RUNNING)
"""


@pytest.mark.parametrize("statement", ["gc_tuning.started()", "collected_within(2 * gc_tuning.STARTING)"])
def test_collection_resumes_whether_or_not_end_of_startup_is_announced(statement):
    subprocess.run([sys.executable, "-c", SCRIPT_TEMPLATE.format(statement)], check=True)
