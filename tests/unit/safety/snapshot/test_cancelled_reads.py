"""A cancelled review leaves no coroutine behind, of which Python would warn on the user's terminal."""

import asyncio
import gc
import itertools
import warnings

from tests.unit.maintenance.engine.helpers import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness


async def cancel_review(harness, new_tasks):
    """Cancel a review as it creates the last of this many tasks. Return False if it creates fewer."""
    loop = asyncio.get_running_loop()
    review = asyncio.create_task(harness.service.review(["node-1"], FAST_OPTIONS))
    started = []

    def create_task(loop, coroutine, **options):
        started.append(asyncio.Task(coroutine, loop=loop, **options))
        if len(started) == new_tasks:
            started[-1].cancel()
            review.cancel()
        return started[-1]

    loop.set_task_factory(create_task)
    try:
        await harness.clock.advance_until(lambda: all(task.done() for task in (review, *started)))
    finally:
        loop.set_task_factory(None)
    return review.cancelled()


async def test_review_can_be_cancelled_as_any_of_its_reads_starts(tmp_path):
    harness = make_harness(tmp_path)
    gc.collect()  # of earlier tests

    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for new_tasks in itertools.count(1):
            if not await cancel_review(harness, new_tasks):
                break
        gc.collect()

    assert new_tasks > 20
    assert [str(warning.message) for warning in caught] == []
