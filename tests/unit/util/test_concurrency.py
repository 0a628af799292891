"""The set of background tasks."""

import asyncio

from zktui.util.concurrency import TaskSet


async def test_close_waits_for_cleanup_and_reports_its_error() -> None:
    async def work() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            raise ValueError

    errors: list[Exception] = []
    tasks = TaskSet()
    tasks.spawn(work(), "work", errors.append)
    await asyncio.sleep(0)

    await tasks.close()
    assert not tasks
    assert [type(error) for error in errors] == [ValueError]
