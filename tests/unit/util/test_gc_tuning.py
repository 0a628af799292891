"""The collector rests while the program starts, and never for good."""

import subprocess
import sys

import pytest

CYCLES = """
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


@pytest.mark.parametrize("then", ["gc_tuning.started()", "collected_within(2 * gc_tuning.STARTING)"])
def test_garbage_is_collected_after_the_start_whether_or_not_that_is_announced(then):
    subprocess.run([sys.executable, "-c", CYCLES.format(then)], check=True)
