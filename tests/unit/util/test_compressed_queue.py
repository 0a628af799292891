"""Tests for `CompressedQueue`."""

import random
import tracemalloc

import pytest

from zktui.util.compressed_queue import BLOCK_SIZE, MAX_BLOCK_CHARS, CompressedQueue

UNUSUAL_STRINGS = ("", "a\nb", "\x00", "終わり", "\udcff", "plain")
SIZES = (0, 1, 7, BLOCK_SIZE - 1, BLOCK_SIZE, BLOCK_SIZE + 1, 3 * BLOCK_SIZE)


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("seed", range(8))
def test_queue_behaves_like_list(seed):
    rng = random.Random(seed)
    queue, reference, slices = CompressedQueue(), [], []
    for step in range(150):
        size, action = rng.choice(SIZES), rng.random()
        if action < 0.6:
            new = [f"{step}.{n}{rng.choice(UNUSUAL_STRINGS)}" for n in range(size)]
            queue.extend(new)
            reference += new
        elif action < 0.98:
            queue.drop(size)
            del reference[:size]
        else:
            queue.clear()
            reference.clear()
        assert len(queue) == len(reference)
        for index in rng.sample(range(len(reference)), min(5, len(reference))):
            assert queue[index] == reference[index]
        for outside in (-1, len(reference)):
            with pytest.raises(IndexError):
                queue[outside]
        start, end = (rng.randint(-BLOCK_SIZE, len(reference) + BLOCK_SIZE) for _ in range(2))
        slices.append((queue.slice(start, end), reference[max(0, start) : max(0, end)]))
    for lazy_slice, expected in slices:  # the slices are read only after all later changes
        assert list(lazy_slice) == expected


def test_block_too_large_to_compress_is_kept():
    strings = ["x" * (MAX_BLOCK_CHARS + 1), *map(str, range(4 * BLOCK_SIZE))]
    queue = CompressedQueue()
    queue.extend(strings)
    assert list(queue.slice(0, len(queue))) == strings


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("bulk", [0, 15_000], ids=["small batches", "bulk load, then small batches"])
def test_log_uses_less_than_quarter_of_its_text_size(bulk):
    rng = random.Random(1)

    def make_line():
        return (
            f"2026-09-21T14:00:00.{rng.randrange(10**9):09}Z\n2026-09-21 14:00:00,123 [myid:1] - INFO "
            f"[NIOWorkerThread-1:NIOServerCnxn@514] - Processing ruok command from /127.0.0.1:{rng.randrange(65536)}"
        )

    queue = CompressedQueue()
    tracemalloc.start()
    try:
        queue.extend([make_line() for _ in range(bulk)])
        while len(queue) < 20_000:
            queue.extend([make_line() for _ in range(10)])
        allocated, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert allocated < len(queue) * len(make_line()) / 4
