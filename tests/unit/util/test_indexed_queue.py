from __future__ import annotations

import random
from collections import deque

import pytest

from zktui.util.indexed_queue import IndexedQueue, SortedIntQueue


@pytest.mark.parametrize("seed", range(10))
def test_numbers_behave_like_a_deque(seed: int) -> None:
    chance = random.Random(seed)
    made, like = SortedIntQueue(), deque[int]()
    low, high = 0, 0
    for _ in range(300):
        match chance.randrange(5):
            case 0 | 1:
                more = sorted(chance.sample(range(high, high + 50), 5))
                high += 50
                made.extend(more)
                like.extend(more)
            case 2:
                limit = chance.randrange(low, high + 2)
                dropped = sum(number < limit for number in like)
                assert made.drop_below(limit) == dropped
                for _ in range(dropped):
                    like.popleft()
            case 3:
                older = sorted(chance.sample(range(low - 50, low), 3))
                low -= 50
                if not like or older[-1] < like[0]:
                    made.prepend_numbers(older)
                    like.extendleft(reversed(older))
            case _:
                at = chance.randrange(len(like) + 1)
                made.truncate(at)
                like = deque([*like][:at])
        assert [*made.slice(0, len(made))] == [*like]
        assert [made[at] for at in range(len(made))] == [*like]
        wanted = chance.randrange(low, high + 2)
        assert made.bisect(wanted) == sum(number < wanted for number in like)


def test_what_was_dropped_is_let_go() -> None:
    kept = IndexedQueue(list[str]())
    for n in range(1000):
        kept.extend([str(n)])
        kept.drop(len(kept) - 10)
    assert (len(kept), kept[0]) == (10, "990")
    assert len(kept._items) < 20
    with pytest.raises(IndexError):
        kept[-1]
    with pytest.raises(IndexError):
        kept[10]
