"""Repeats a step in a thread while a block runs."""

import threading
from collections.abc import Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager


@contextmanager
def repeat_in_background(step: Callable[[], None], interval: float) -> Generator[None]:
    """An error ends the repetition, and is raised at the end of the block."""
    stopping = threading.Event()

    def repeat() -> None:
        while not stopping.wait(interval):
            step()

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(repeat)
        try:
            yield
        finally:
            stopping.set()
        future.result()
