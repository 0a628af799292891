"""Tests for `IndexedQueue` and `SortedIntQueue`."""

import random
from collections import deque

import pytest

from zktui.util.indexed_queue import IndexedQueue, SortedIntQueue


@pytest.mark.parametrize("seed", range(10))
def test_sorted_int_queue_behaves_like_deque(seed: int) -> None:
    rng = random.Random(seed)
    queue, reference = SortedIntQueue(), deque[int]()
    low, high = 0, 0
    for _ in range(300):
        match rng.randrange(5):
            case 0 | 1:
                newer = sorted(rng.sample(range(high, high + 50), 5))
                high += 50
                queue.extend(newer)
                reference.extend(newer)
            case 2:
                limit = rng.randrange(low, high + 2)
                dropped = sum(number < limit for number in reference)
                assert queue.drop_below(limit) == dropped
                for _ in range(dropped):
                    reference.popleft()
            case 3:
                older = sorted(rng.sample(range(low - 50, low), 3))
                low -= 50
                if not reference or older[-1] < reference[0]:
                    queue.prepend_numbers(older)
                    reference.extendleft(reversed(older))
            case _:
                index = rng.randrange(len(reference) + 1)
                queue.truncate(index)
                reference = deque([*reference][:index])
        assert [*queue.slice(0, len(queue))] == [*reference]
        assert [queue[index] for index in range(len(queue))] == [*reference]
        target = rng.randrange(low, high + 2)
        assert queue.bisect(target) == sum(number < target for number in reference)


def test_dropped_items_are_released() -> None:
    queue = IndexedQueue(list[str]())
    for n in range(1000):
        queue.extend([str(n)])
        queue.drop(len(queue) - 10)
    assert (len(queue), queue[0]) == (10, "990")
    assert len(queue._items) < 20
    with pytest.raises(IndexError):
        queue[-1]
    with pytest.raises(IndexError):
        queue[10]
