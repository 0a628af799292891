from __future__ import annotations

import random

import pytest

from zktui.util import natsort
from zktui.util.natsort import choose_sort_key, sort_naturally


def test_numbers_in_names_sort_as_numbers() -> None:
    names = ["10", "1", "9", "host10.x", "host9.x", "01", "-", "a"]
    assert sort_naturally(names) == ("-", "01", "1", "9", "10", "a", "host9.x", "host10.x")
    assert sort_naturally([]) == ()


@pytest.mark.parametrize("long", [4, 10_000])
def test_names_are_sorted_by_the_key_that_finds_them_again(monkeypatch: pytest.MonkeyPatch, long: int) -> None:
    monkeypatch.setattr(natsort, "SORT_CHUNK_SIZE", long)
    chance = random.Random(7)
    for _ in range(300):
        kind = chance.choice(("ab01", "019", "x0²٣"))
        fixed = chance.choice((None, 3))
        names = {
            "".join(chance.choice(kind) for _ in range(fixed or chance.randrange(1, 6)))
            for _ in range(chance.randrange(1, 30))
        }
        assert list(sort_naturally(names)) == sorted(names, key=choose_sort_key(len(names)))
