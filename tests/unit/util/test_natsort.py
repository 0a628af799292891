"""Tests for natural sorting."""

import random

import pytest

from zktui.util import natsort
from zktui.util.natsort import choose_sort_key, natural_sort_key, sort_naturally


def test_numbers_in_names_sort_as_numbers() -> None:
    names = ("-", "01", "1", "9", "10", "a", "a1b2", "a1b10", "host9.x", "host10.x", "node-2", "node1")
    assert sort_naturally(reversed(names)) == names
    assert tuple(sorted(set(names), key=natural_sort_key)) == names
    assert sort_naturally([]) == ()


@pytest.mark.parametrize("chunk_size", [4, 10_000])
def test_sort_order_matches_lookup_key(monkeypatch: pytest.MonkeyPatch, chunk_size: int) -> None:
    monkeypatch.setattr(natsort, "SORT_CHUNK_SIZE", chunk_size)
    rng = random.Random(7)
    for _ in range(300):
        alphabet = rng.choice(("ab01", "019", "x0²٣"))
        fixed_length = rng.choice((None, 3))
        names = {
            "".join(rng.choice(alphabet) for _ in range(fixed_length or rng.randrange(1, 6)))
            for _ in range(rng.randrange(1, 30))
        }
        assert list(sort_naturally(names)) == sorted(names, key=choose_sort_key(len(names)))
