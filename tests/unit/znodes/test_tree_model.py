"""Tests for `TreeModel`, which maps the rows of the znode browser to paths."""

import random
from collections.abc import Iterator

import pytest

from zktui.core.zookeeper.types import Stat
from zktui.znodes.paths import get_basename, get_parent_path, join_path
from zktui.znodes.tree_model import Branch, BranchState, TreeModel, TreeRow


def set_children(branch: Branch, *names: str) -> Branch:
    branch.update(BranchState.LISTED, names=tuple(sorted(names)), stat=Stat(num_children=len(names)))
    return branch


def iter_expected_rows(branch: Branch, depth: int = 1) -> Iterator[TreeRow]:
    """Yield the rows below a branch by a naive recursive walk."""
    for position in range(len(branch)):
        name = branch.get_name(position)
        child = branch.get_child(name)
        yield TreeRow(join_path(branch.path, name), depth, child)
        if child is not None:
            yield from iter_expected_rows(child, depth + 1)
    if branch.has_note:
        yield TreeRow(branch.path, depth, branch, is_note=True)


def assert_consistent(model: TreeModel) -> None:
    expected = [TreeRow("/", 0, model.root), *iter_expected_rows(model.root)]
    assert len(model) == len(expected)
    for index, row in enumerate(expected):
        assert model.get_row(index) == row
        assert model.find_row_index(row.path, note=row.is_note) == index


def test_path_helpers() -> None:
    assert [join_path("/", "a"), join_path("/a", "b")] == ["/a", "/a/b"]
    assert [get_parent_path("/a/b"), get_parent_path("/a"), get_parent_path("/")] == ["/a", "/", "/"]
    assert [get_basename("/a/b"), get_basename("/")] == ["b", "/"]


def test_rows_of_small_tree() -> None:
    model = TreeModel()
    set_children(model.root, "a", "b", "c")
    set_children(model.root.expand("b"), "x", "y")
    set_children(model.root.expand("b").expand("x"))
    assert [(row.path, row.depth, row.is_note) for row in map(model.get_row, range(len(model)))] == [
        ("/", 0, False),
        ("/a", 1, False),
        ("/b", 1, False),
        ("/b/x", 2, False),
        ("/b/x", 3, True),
        ("/b/y", 2, False),
        ("/c", 1, False),
    ]
    assert_consistent(model)
    with pytest.raises(IndexError):
        model.get_row(7)
    assert model.find_row_index("/b/z") is None
    assert model.find_row_index("/a/deeper") is None


def test_deleted_children_are_collapsed_and_others_stay_expanded() -> None:
    model = TreeModel()
    set_children(model.root, "a", "b")
    set_children(model.root.expand("a"), "kept")
    set_children(model.root.expand("b"), "lost")
    set_children(model.root, "a", "c")
    assert model.find_row_index("/a/kept") == 2
    assert model.find_branch("/b") is None
    assert_consistent(model)
    with pytest.raises(KeyError):
        model.root.expand("b")


def test_filter_hides_and_restores_expanded_subtrees() -> None:
    model = TreeModel()
    set_children(model.root, "Kafka", "kafka-2", "zoo")
    set_children(model.root.expand("zoo"), "inner")
    model.root.set_filter("kafka")
    assert [row.path for row in map(model.get_row, range(len(model)))] == ["/", "/Kafka", "/kafka-2", "/"]
    assert model.find_row_index("/zoo/inner") is None
    assert_consistent(model)
    model.root.set_filter("K")
    assert len(model.root) == 1, "a capital letter makes the filter case-sensitive"
    set_children(model.root, "Kafka", "zoo", "Kimono")
    names = [model.root.get_name(n) for n in range(len(model.root))]
    assert names == ["Kafka", "Kimono"], "the filter also applies to new children"
    model.root.set_filter("")
    assert model.find_row_index("/zoo/inner") is not None
    assert_consistent(model)


def test_rows_and_paths_stay_consistent_under_random_operations() -> None:
    for seed in range(60):
        rng = random.Random(seed)
        model = TreeModel()
        set_children(model.root, *"abcdef")
        for _ in range(60):
            branch = rng.choice(list(model.iter_branches()))
            match rng.randrange(6):
                case 0 | 1 if branch.names and branch.path.count("/") < 5:
                    branch.expand(rng.choice(branch.names))
                case 2 if branch.names:
                    branch.collapse(rng.choice(branch.names))
                case 3:
                    branch.set_filter(rng.choice(("", "", "a", "c")))
                case 4:
                    branch.update(
                        rng.choice((BranchState.FAILED, BranchState.LOADING, BranchState.TOO_MANY)), error="no"
                    )
                case _:
                    set_children(branch, *rng.sample("abcdef", rng.randrange(7)))
        assert_consistent(model)


def test_million_children_are_indexed_without_copying_names() -> None:
    model = TreeModel()
    names = tuple(f"{n:07d}" for n in range(1_000_000))
    model.root.update(BranchState.LISTED, names=names, stat=Stat(num_children=len(names)))
    assert model.root.names is names
    set_children(model.root.expand("0500000"), "x")
    assert model.get_row(500_002).path == "/0500000/x"
    assert model.find_row_index("/0999999") == 1_000_001
