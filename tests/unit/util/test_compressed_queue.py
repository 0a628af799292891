import random
import tracemalloc

import pytest

from zktui.util.compressed_queue import BLOCK_SIZE, MAX_BLOCK_CHARS, CompressedQueue

ODD = ("", "a\nb", "\x00", "終わり", "\udcff", "plain")
SIZES = (0, 1, 7, BLOCK_SIZE - 1, BLOCK_SIZE, BLOCK_SIZE + 1, 3 * BLOCK_SIZE)


@pytest.mark.parametrize("seed", range(8))
def test_it_holds_what_a_list_would(seed):
    rng = random.Random(seed)
    packed, plain, parts = CompressedQueue(), [], []
    for step in range(150):
        size, action = rng.choice(SIZES), rng.random()
        if action < 0.6:
            new = [f"{step}.{n}{rng.choice(ODD)}" for n in range(size)]
            packed.extend(new)
            plain += new
        elif action < 0.98:
            packed.drop(size)
            del plain[:size]
        else:
            packed.clear()
            plain.clear()
        assert len(packed) == len(plain)
        for at in rng.sample(range(len(plain)), min(5, len(plain))):
            assert packed[at] == plain[at]
        for outside in (-1, len(plain)):
            with pytest.raises(IndexError):
                packed[outside]
        start, end = (rng.randint(-BLOCK_SIZE, len(plain) + BLOCK_SIZE) for _ in range(2))
        parts.append((packed.slice(start, end), plain[max(0, start) : max(0, end)]))
    for part, then in parts:  # read only now, after all that came and went
        assert list(part) == then


def test_a_block_too_large_to_compress_is_kept():
    strings = ["x" * (MAX_BLOCK_CHARS + 1), *map(str, range(4 * BLOCK_SIZE))]
    packed = CompressedQueue()
    packed.extend(strings)
    assert list(packed.slice(0, len(packed))) == strings


@pytest.mark.parametrize("bulk", [0, 15_000], ids=["followed", "loaded, then followed"])
def test_a_log_takes_less_than_a_quarter_of_its_text(bulk):
    rng = random.Random(1)

    def line():
        return (
            f"2026-09-21T14:00:00.{rng.randrange(10**9):09}Z\n2026-09-21 14:00:00,123 [myid:1] - INFO "
            f"[NIOWorkerThread-1:NIOServerCnxn@514] - Processing ruok command from /127.0.0.1:{rng.randrange(65536)}"
        )

    packed = CompressedQueue()
    tracemalloc.start()
    try:
        packed.extend([line() for _ in range(bulk)])
        while len(packed) < 20_000:
            packed.extend([line() for _ in range(10)])
        held, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held < len(packed) * len(line()) / 4
