from __future__ import annotations

import random
from collections.abc import Iterator

import pytest

from zktui.core.zookeeper.types import Stat
from zktui.znodes.tree_model import Branch, BranchState, TreeModel, TreeRow, get_basename, get_parent_path, join_path


def listed(branch: Branch, *names: str) -> Branch:
    branch.update(BranchState.LISTED, names=tuple(sorted(names)), stat=Stat(num_children=len(names)))
    return branch


def rows(branch: Branch, depth: int = 1) -> Iterator[TreeRow]:
    """What a branch shows, found the slow way."""
    for position in range(len(branch)):
        name = branch.get_name(position)
        child = branch.get_child(name)
        yield TreeRow(join_path(branch.path, name), depth, child)
        if child is not None:
            yield from rows(child, depth + 1)
    if branch.has_note:
        yield TreeRow(branch.path, depth, branch, is_note=True)


def consistent(shape: TreeModel) -> None:
    expected = [TreeRow("/", 0, shape.root), *rows(shape.root)]
    assert len(shape) == len(expected)
    for row, spot in enumerate(expected):
        assert shape.get_row(row) == spot
        assert shape.find_row_index(spot.path, note=spot.is_note) == row


def test_paths() -> None:
    assert [join_path("/", "a"), join_path("/a", "b")] == ["/a", "/a/b"]
    assert [get_parent_path("/a/b"), get_parent_path("/a"), get_parent_path("/")] == ["/a", "/", "/"]
    assert [get_basename("/a/b"), get_basename("/")] == ["b", "/"]


def test_rows_of_a_small_tree() -> None:
    shape = TreeModel()
    listed(shape.root, "a", "b", "c")
    listed(shape.root.expand("b"), "x", "y")
    listed(shape.root.expand("b").expand("x"))
    assert [(s.path, s.depth, s.is_note) for s in map(shape.get_row, range(len(shape)))] == [
        ("/", 0, False),
        ("/a", 1, False),
        ("/b", 1, False),
        ("/b/x", 2, False),
        ("/b/x", 3, True),
        ("/b/y", 2, False),
        ("/c", 1, False),
    ]
    consistent(shape)
    with pytest.raises(IndexError):
        shape.get_row(7)
    assert shape.find_row_index("/b/z") is None
    assert shape.find_row_index("/a/deeper") is None


def test_children_that_are_gone_are_closed_and_others_stay_open() -> None:
    shape = TreeModel()
    listed(shape.root, "a", "b")
    listed(shape.root.expand("a"), "kept")
    listed(shape.root.expand("b"), "lost")
    listed(shape.root, "a", "c")
    assert shape.find_row_index("/a/kept") == 2
    assert shape.find_branch("/b") is None
    consistent(shape)
    with pytest.raises(KeyError):
        shape.root.expand("b")


def test_a_filter_hides_rows_with_what_is_open_below_them_and_brings_them_back() -> None:
    shape = TreeModel()
    listed(shape.root, "Kafka", "kafka-2", "zoo")
    listed(shape.root.expand("zoo"), "inner")
    shape.root.set_filter("kafka")
    assert [s.path for s in map(shape.get_row, range(len(shape)))] == ["/", "/Kafka", "/kafka-2", "/"]
    assert shape.find_row_index("/zoo/inner") is None
    consistent(shape)
    shape.root.set_filter("K")
    assert len(shape.root) == 1, "a capital counts"
    listed(shape.root, "Kafka", "zoo", "Kimono")
    assert [shape.root.get_name(n) for n in range(len(shape.root))] == ["Kafka", "Kimono"], (
        "also for those that came later"
    )
    shape.root.set_filter("")
    assert shape.find_row_index("/zoo/inner") is not None
    consistent(shape)


def test_any_history_of_opening_closing_listing_and_filtering_keeps_rows_and_paths_in_step() -> None:
    for seed in range(60):
        chance = random.Random(seed)
        shape = TreeModel()
        listed(shape.root, *"abcdef")
        for _ in range(60):
            branch = chance.choice(list(shape.iter_branches()))
            match chance.randrange(6):
                case 0 | 1 if branch.names and branch.path.count("/") < 5:
                    branch.expand(chance.choice(branch.names))
                case 2 if branch.names:
                    branch.collapse(chance.choice(branch.names))
                case 3:
                    branch.set_filter(chance.choice(("", "", "a", "c")))
                case 4:
                    branch.update(
                        chance.choice((BranchState.FAILED, BranchState.LOADING, BranchState.TOO_MANY)), error="no"
                    )
                case _:
                    listed(branch, *chance.sample("abcdef", chance.randrange(7)))
        consistent(shape)


def test_a_million_children_cost_nothing_but_their_names() -> None:
    shape = TreeModel()
    names = tuple(f"{n:07d}" for n in range(1_000_000))
    shape.root.update(BranchState.LISTED, names=names, stat=Stat(num_children=len(names)))
    assert shape.root.names is names
    listed(shape.root.expand("0500000"), "x")
    assert shape.get_row(500_002).path == "/0500000/x"
    assert shape.find_row_index("/0999999") == 1_000_001
